// Explains why a request was refused.
import {
  Alert,
  Button,
  Code,
  Group,
  Paper,
  Stack,
  Table,
  Text,
  Textarea,
  TextInput,
  Title,
} from '@mantine/core';
import { useEffect, useState } from 'react';
import type { FormEvent, ReactNode } from 'react';
import type { Explanation } from '../api/admin';
import { ApiError } from '../api/client';
import { differences, parts } from '../api/canonical';
import { Await } from '../parts/feedback';
import { capitalize, time } from '../parts/format';
import { Icon } from '../parts/icons';
import { useLoad } from '../parts/load';
import { navigate, useRoute } from '../parts/route';
import { Section } from '../parts/section';
import { useSession } from '../session';

export function Refusals() {
  const { admin } = useSession();
  const id = useRoute().query.get('id') ?? '';
  const [typed, setTyped] = useState(id);
  useEffect(() => setTyped(id), [id]);
  const submit = (event: FormEvent) => {
    event.preventDefault();
    navigate(['refusals'], { id: typed.trim() });
  };
  const found = useLoad(async () => (id ? admin.explain(id) : null), [admin, id]);
  return (
    <Stack maw={900}>
      <div>
        <Title order={1} size="h2">
          Why was this refused?
        </Title>
        <Text c="dimmed" size="sm">
          Every response has a request id: in the header x-amz-request-id, in the error message of
          most clients, and in the audit log.
        </Text>
      </div>
      <form onSubmit={submit}>
        <Group align="flex-end" gap="xs">
          <TextInput
            label="Request id"
            value={typed}
            onChange={(event) => setTyped(event.currentTarget.value)}
            flex={1}
            miw={220}
            classNames={{ input: 'mono' }}
          />
          <Button type="submit" disabled={!typed.trim()}>
            Explain
          </Button>
        </Group>
      </form>
      {id && (
        <Await of={found}>{(explanation) => explanation && <Answer of={explanation} />}</Await>
      )}
      {!id && <Hints />}
    </Stack>
  );
}

function Hints() {
  return (
    <Paper withBorder p="lg">
      <Stack gap="xs">
        <Text fw={600}>What this page shows</Text>
        <Text size="sm">
          For <b>AccessDenied</b>: the policy statement that denied the request, or the kind of
          policy that must allow it.
        </Text>
        <Text size="sm">
          For <b>SignatureDoesNotMatch</b>: the request as it arrived. Compare it with what your
          client signed, to find what a proxy has changed.
        </Text>
        <Text size="sm" c="dimmed">
          A gateway remembers only recent requests. In a cluster, use the console of the gateway
          that refused the request.
        </Text>
      </Stack>
    </Paper>
  );
}

const ARRIVED = /as it arrived:\n/;

function Answer({ of }: { of: Explanation }) {
  const [reason = '', canonical] = of.why.split(ARRIVED);
  return (
    <Stack>
      <Alert color="red" icon={<Icon name="lock" />} title="Refused" data-testid="reason">
        <Text component="div" className="file-name">
          {sentence(canonical === undefined ? of.why : reason.replace(/ This is the [^.]*$/, ''))}
        </Text>
        <Text size="sm" c="dimmed" mt={6}>
          {time(of.time)} · by {of.caller || 'an unsigned request'}
          {of.bucket && ` · bucket ${of.bucket}`}
        </Text>
      </Alert>
      {canonical === undefined ? <Advice of={of} /> : <Signature canonical={canonical} />}
    </Stack>
  );
}

/** Capitalizes the first letter, unless the text begins with the name of an action. */
function sentence(text: string): string {
  return /^\w+:/.test(text) ? text : capitalize(text);
}

/** Matches the position of a statement in the server's explanation. */
const STATEMENT = /statement (\d+)(?: \(.*?\))? of the (\w+) policy (\S+)/;
const MISSING = /^(\S+?:\S+): no (.+) allows it/;

function Advice({ of }: { of: Explanation }): ReactNode {
  const statement = STATEMENT.exec(of.why);
  if (statement) {
    const [, position = '', layer, policy = ''] = statement;
    return layer === 'resource' && of.bucket ? (
      <Statement
        position={Number(position)}
        name={`the policy of the bucket ${of.bucket}`}
        bucket={of.bucket}
      />
    ) : (
      <Statement position={Number(position)} name={`the policy ${policy}`} policy={policy} />
    );
  }
  const missing = MISSING.exec(of.why);
  if (!missing) return null;
  const [, action = '', layer = ''] = missing;
  const bucket = of.bucket?.split(/[/:]/).pop() ?? 'BUCKET';
  const isForBucket = layer === 'resource policy';
  const example = {
    Effect: 'Allow',
    ...(isForBucket ? { Principal: { AWS: of.caller } } : {}),
    Action: action,
    Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
  };
  return (
    <Section
      title="What you can do"
      description={
        isForBucket
          ? 'If the request should work, add this statement to the policy of the bucket:'
          : `If the request should work, add this statement to a policy of ${of.caller}:`
      }
    >
      <pre className="code">{JSON.stringify(example, null, 2)}</pre>
    </Section>
  );
}

function Statement({
  position,
  name,
  bucket,
  policy,
}: {
  position: number;
  name: string;
  bucket?: string;
  policy?: string;
}) {
  const { s3, identities } = useSession();
  const found = useLoad(async () => {
    try {
      const source = bucket
        ? await s3.document(bucket.replace(/^s3v[/:]/, '').replace('/', ':'), 'policy')
        : await attached(policy ?? '');
      if (!source) return null;
      const { Statement } = JSON.parse(source) as { Statement: unknown };
      return [Statement].flat()[position - 1] ?? null;
    } catch (error) {
      // The policy may belong to another account, or no longer exist.
      if (error instanceof ApiError) return null;
      throw error;
    }
  }, [s3, position, bucket, policy]);
  const attached = async (name: string) => {
    const known = await identities.policies();
    const match = known.find((policy) => policy.arn === name || policy.name === name);
    return match ? identities.policyDocument(match.arn) : null;
  };
  return (
    <Section
      title="The statement that denied the request"
      description={`Statement ${position} of ${name}. An explicit deny overrides every allow.`}
    >
      <Await of={found}>
        {(statement) =>
          statement ? (
            <pre className="code">{JSON.stringify(statement, null, 2)}</pre>
          ) : (
            <Text size="sm">
              You do not have access to this policy, or it has changed since then.
            </Text>
          )
        }
      </Await>
    </Section>
  );
}

function Signature({ canonical }: { canonical: string }) {
  const [signed, setSigned] = useState('');
  const found = signed.trim() ? differences(signed, canonical) : [];
  const differing = new Set(found.map(({ name }) => name));
  const arrived = parts(canonical);
  const host = arrived.find(({ name }) => name === 'host')?.value;
  return (
    <>
      <Section title="Compare it with what your client signed">
        {host && (
          <Text size="sm">
            The request arrived for the host <Code>{host}</Code>. If your client uses another
            address, your proxy changed the Host header.
          </Text>
        )}
        <Textarea
          label="The canonical request that your client signed"
          description="Paste it here to find the difference. The AWS CLI prints it with --debug."
          value={signed}
          onChange={(event) => setSigned(event.currentTarget.value)}
          autosize
          minRows={3}
          maxRows={12}
          spellCheck={false}
          classNames={{ input: 'mono' }}
        />
        {signed.trim() && found.length === 0 && (
          <Alert color="yellow" title="No difference">
            The client signed the same request, but with a different secret key.
          </Alert>
        )}
        {found.map(({ name, client, server, advice }) => (
          <Alert key={name} color="red" title={`${name} differs`}>
            <Text size="sm">{advice}</Text>
            <Text size="sm" className="mono" mt={6}>
              Signed: {client ?? '(missing)'}
            </Text>
            <Text size="sm" className="mono">
              Arrived: {server ?? '(missing)'}
            </Text>
          </Alert>
        ))}
      </Section>
      <Section title="The request as it arrived">
        <Table verticalSpacing={5} aria-label="Canonical request">
          <Table.Tbody>
            {arrived.map(({ name, value }) => (
              <Table.Tr key={name} className={differing.has(name) ? 'differs' : undefined}>
                <Table.Th w={{ base: 110, sm: 250 }} fw={500} c="dimmed" className="file-name">
                  {name}
                </Table.Th>
                <Table.Td className="mono">{value || '(empty)'}</Table.Td>
              </Table.Tr>
            ))}
          </Table.Tbody>
        </Table>
      </Section>
    </>
  );
}
