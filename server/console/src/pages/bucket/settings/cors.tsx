// CORS rules, which let web pages from other origins use a bucket.
import { MultiSelect, NumberInput, Stack, TagsInput } from '@mantine/core';
import { all, children, element } from '../../../api/client';
import { Await } from '../../../parts/feedback';
import { useLoad } from '../../../parts/load';
import { RuleList } from '../../../parts/rules';
import type { Rule } from '../../../parts/rules';
import { Section } from '../../../parts/section';
import { useSession } from '../../../session';

interface CorsRule {
  id: string;
  origins: string[];
  methods: string[];
  headers: string[];
  exposed: string[];
  maxAge: number | string;
}

const METHODS = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];

function parse(rule: Element): Rule<CorsRule> {
  const texts = (name: string) => children(rule, name).map((found) => found.textContent ?? '');
  const maxAge = texts('MaxAgeSeconds')[0];
  return {
    form: {
      id: texts('ID')[0] ?? '',
      origins: texts('AllowedOrigin'),
      methods: texts('AllowedMethod'),
      headers: texts('AllowedHeader'),
      exposed: texts('ExposeHeader'),
      maxAge: maxAge ? Number(maxAge) : '',
    },
  };
}

function write(rule: Rule<CorsRule>): string {
  if ('xml' in rule) return rule.xml;
  const { id, origins, methods, headers, exposed, maxAge } = rule.form;
  return element('CORSRule', {
    ID: id || undefined,
    AllowedOrigin: origins,
    AllowedMethod: methods,
    AllowedHeader: headers,
    ExposeHeader: exposed,
    MaxAgeSeconds: maxAge === '' ? undefined : maxAge,
  });
}

export function Cors({ bucket }: { bucket: string }) {
  const { s3 } = useSession();
  const load = async () => {
    const found = await s3.xmlDocument(bucket, 'cors');
    return found ? all(found, 'CORSRule').map(parse) : [];
  };
  const rules = useLoad(load, [s3, bucket]);
  const save = async (rules: Rule<CorsRule>[]) => {
    const body = `<CORSConfiguration>${rules.map(write).join('')}</CORSConfiguration>`;
    if (rules.length === 0) await s3.deleteDocument(bucket, 'cors');
    else await s3.setDocument(bucket, 'cors', body);
    return load();
  };
  return (
    <Section
      title="Web pages (CORS)"
      description="Lets scripts on web pages from other origins read or write this bucket."
    >
      <Await of={rules}>
        {(found) => (
          <RuleList
            rules={found}
            empty="No rules. Only origins in the server's setting gateway.cors_origins are allowed."
            save={save}
            create={(): CorsRule => ({
              id: '',
              origins: [],
              methods: ['GET', 'HEAD'],
              headers: ['*'],
              exposed: ['ETag'],
              maxAge: 3600,
            })}
            render={(rule, change) => (
              <Stack gap="sm">
                <TagsInput
                  label="Origins"
                  placeholder="https://app.example.com"
                  description="Press Enter after each origin."
                  value={rule.origins}
                  onChange={(origins) => change({ origins })}
                  acceptValueOnBlur
                />
                <MultiSelect
                  label="Methods"
                  data={METHODS}
                  value={rule.methods}
                  onChange={(methods) => change({ methods })}
                />
                <TagsInput
                  label="Request headers"
                  value={rule.headers}
                  onChange={(headers) => change({ headers })}
                  acceptValueOnBlur
                />
                <TagsInput
                  label="Response headers that scripts may read"
                  value={rule.exposed}
                  onChange={(exposed) => change({ exposed })}
                  acceptValueOnBlur
                />
                <NumberInput
                  label="Browsers cache this rule for"
                  suffix=" seconds"
                  min={0}
                  value={rule.maxAge}
                  onChange={(maxAge) => change({ maxAge })}
                />
              </Stack>
            )}
          />
        )}
      </Await>
    </Section>
  );
}
