// Lifecycle rules, which delete objects after a number of days.
import { NumberInput, SimpleGrid, Stack, Switch, TextInput } from '@mantine/core';
import { all, children, element, text } from '../../../api/client';
import { Await } from '../../../parts/feedback';
import { useLoad } from '../../../parts/load';
import { RuleList } from '../../../parts/rules';
import type { Rule } from '../../../parts/rules';
import { Section } from '../../../parts/section';
import { useSession } from '../../../session';

interface LifecycleRule {
  id: string;
  isEnabled: boolean;
  prefix: string;
  /** Days until the action; an empty string means never. */
  expireDays: number | string;
  oldVersionDays: number | string;
  uploadDays: number | string;
}

/** Header with the minimum object size for transitions, which the XML document does not contain. */
const MINIMUM = 'x-amz-transition-default-minimum-object-size';
/** Default of this header, which the server also sends for buckets without the setting. */
const DEFAULT_MINIMUM = 'all_storage_classes_128K';

/** Elements that the form supports. It does not change rules with other elements. */
const KNOWN = [
  'ID',
  'Status',
  'Filter',
  'Prefix',
  'Expiration',
  'Days',
  'NoncurrentVersionExpiration',
  'NoncurrentDays',
  'AbortIncompleteMultipartUpload',
  'DaysAfterInitiation',
];

function parse(rule: Element): Rule<LifecycleRule> {
  if ([...rule.getElementsByTagName('*')].some(({ localName }) => !KNOWN.includes(localName))) {
    return { xml: new XMLSerializer().serializeToString(rule).replace(/ xmlns="[^"]*"/g, '') };
  }
  const days = (name: string) => {
    const found = children(rule, name)[0]?.textContent?.trim();
    return found ? Number(found) : '';
  };
  return {
    form: {
      id: text(rule, 'ID'),
      isEnabled: text(rule, 'Status') === 'Enabled',
      prefix: text(rule, 'Prefix'),
      expireDays: days('Expiration'),
      oldVersionDays: days('NoncurrentVersionExpiration'),
      uploadDays: days('AbortIncompleteMultipartUpload'),
    },
  };
}

function write(rule: Rule<LifecycleRule>): string {
  if ('xml' in rule) return rule.xml;
  const { id, isEnabled, prefix, expireDays, oldVersionDays, uploadDays } = rule.form;
  const days = (name: string, value: number | string) =>
    value === '' ? undefined : { [name]: value };
  return element('Rule', {
    ID: id || undefined,
    Filter: { Prefix: prefix },
    Status: isEnabled ? 'Enabled' : 'Disabled',
    Expiration: days('Days', expireDays),
    NoncurrentVersionExpiration: days('NoncurrentDays', oldVersionDays),
    AbortIncompleteMultipartUpload: days('DaysAfterInitiation', uploadDays),
  });
}

export function Lifecycle({ bucket }: { bucket: string }) {
  const { s3 } = useSession();
  const load = async () => {
    const found = await s3.xmlDocument(bucket, 'lifecycle');
    return found ? all(found, 'Rule').map(parse) : [];
  };
  const rules = useLoad(load, [s3, bucket]);
  const save = async (rules: Rule<LifecycleRule>[]) => {
    const body = `<LifecycleConfiguration>${rules.map(write).join('')}</LifecycleConfiguration>`;
    if (rules.length === 0) {
      await s3.deleteDocument(bucket, 'lifecycle');
    } else {
      // Without the header, the server would reset the setting.
      const minimum = (await s3.configuration(bucket, 'lifecycle'))?.headers.get(MINIMUM);
      const isSet = minimum && minimum !== DEFAULT_MINIMUM;
      const headers = isSet ? { [MINIMUM]: minimum } : undefined;
      await s3.setDocument(bucket, 'lifecycle', body, { headers });
    }
    return load();
  };
  return (
    <Section
      title="Lifecycle"
      description="Deletes objects, old versions or unfinished uploads after a number of days."
    >
      <Await of={rules}>
        {(found) => (
          <RuleList
            rules={found}
            empty="No rules. Objects stay until you delete them."
            save={save}
            create={(): LifecycleRule => ({
              id: '',
              isEnabled: true,
              prefix: '',
              expireDays: '',
              oldVersionDays: '',
              uploadDays: 7,
            })}
            render={(rule, change) => <Form rule={rule} change={change} />}
          />
        )}
      </Await>
    </Section>
  );
}

function Form({
  rule,
  change,
}: {
  rule: LifecycleRule;
  change: (changes: Partial<LifecycleRule>) => void;
}) {
  const days = (name: 'expireDays' | 'oldVersionDays' | 'uploadDays', label: string) => (
    <NumberInput
      label={label}
      placeholder="Never"
      suffix=" days"
      min={1}
      allowDecimal={false}
      value={rule[name]}
      onChange={(value) => change({ [name]: value })}
    />
  );
  return (
    <Stack gap="sm">
      <SimpleGrid cols={{ base: 1, xs: 2 }} spacing="sm">
        <TextInput
          label="Name"
          placeholder="Optional"
          value={rule.id}
          onChange={(event) => change({ id: event.currentTarget.value })}
        />
        <TextInput
          label="Only keys that begin with"
          placeholder="All objects"
          value={rule.prefix}
          onChange={(event) => change({ prefix: event.currentTarget.value })}
        />
      </SimpleGrid>
      {days('expireDays', 'Delete objects after')}
      {days('oldVersionDays', 'Delete old versions after')}
      {days('uploadDays', 'Delete unfinished uploads after')}
      <Switch
        label="The rule is active"
        checked={rule.isEnabled}
        onChange={(event) => change({ isEnabled: event.currentTarget.checked })}
      />
    </Stack>
  );
}
