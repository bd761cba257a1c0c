// The policy of a bucket, and its Block Public Access settings.
import { Button, Group, Stack, Switch } from '@mantine/core';
import { useState } from 'react';
import { element, text } from '../../../api/client';
import { Await, Failure, notifyDone, useAction } from '../../../parts/feedback';
import { useLoad } from '../../../parts/load';
import { PolicyEditor } from '../../../parts/policy';
import type { Template } from '../../../parts/policy';
import { Section } from '../../../parts/section';
import { useSession } from '../../../session';

/** Returns the ARNs of the bucket and of its objects, which do not contain the volume. */
function resources(bucket: string): [string, string] {
  const arn = `arn:aws:s3:::${bucket.split(':').pop()}`;
  return [arn, `${arn}/*`];
}

function templates(bucket: string, account: string): Template[] {
  const [itself, objects] = resources(bucket);
  const both = [itself, objects];
  return [
    {
      label: 'Everyone can read objects',
      statement: {
        Sid: 'PublicRead',
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: objects,
      },
    },
    {
      label: 'Another account can read',
      statement: {
        Effect: 'Allow',
        Principal: { AWS: `arn:aws:iam::${account}:root` },
        Action: ['s3:GetObject', 's3:ListBucket'],
        Resource: both,
      },
    },
    {
      label: 'Another account can read and write',
      statement: {
        Effect: 'Allow',
        Principal: { AWS: `arn:aws:iam::${account}:root` },
        Action: ['s3:GetObject', 's3:PutObject', 's3:DeleteObject', 's3:ListBucket'],
        Resource: both,
      },
    },
    {
      label: 'Refuse requests without TLS',
      statement: {
        Sid: 'OnlyTls',
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:*',
        Resource: both,
        Condition: { Bool: { 'aws:SecureTransport': 'false' } },
      },
    },
    {
      label: 'Refuse requests from other networks',
      statement: {
        Sid: 'OnlyOurNetwork',
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:*',
        Resource: both,
        Condition: { NotIpAddress: { 'aws:SourceIp': '10.0.0.0/8' } },
      },
    },
  ];
}

export function Access({ bucket }: { bucket: string }) {
  const { s3, caller } = useSession();
  const policy = useLoad(async () => (await s3.document(bucket, 'policy')) ?? '', [s3, bucket]);
  const { isRunning, error, run } = useAction();
  const remove = () =>
    run(async () => {
      await s3.deleteDocument(bucket, 'policy');
      notifyDone('Deleted the policy.');
      policy.reload();
    });
  return (
    <>
      <Section
        title="Policy"
        description="Gives others access to this bucket, or denies requests, including your own."
      >
        <Await of={policy}>
          {(found) => (
            <PolicyEditor
              key={found}
              initial={found}
              kind="resource"
              templates={templates(bucket, caller.account)}
              save={async (source) => {
                await s3.setDocument(bucket, 'policy', source);
                notifyDone('Saved the policy.');
                policy.reload();
              }}
            >
              {found && (
                <Button variant="light" color="red" onClick={remove} loading={isRunning}>
                  Delete policy
                </Button>
              )}
            </PolicyEditor>
          )}
        </Await>
        {error && <Failure error={error} />}
      </Section>
      <PublicAccess bucket={bucket} />
    </>
  );
}

const BLOCKS = [
  ['BlockPublicPolicy', 'Refuse new policies that make the bucket public'],
  ['RestrictPublicBuckets', 'Ignore public access in the current policy'],
  ['BlockPublicAcls', 'Refuse new ACLs that make objects public'],
  ['IgnorePublicAcls', 'Ignore public access in current ACLs'],
] as const;

function PublicAccess({ bucket }: { bucket: string }) {
  const { s3 } = useSession();
  const found = useLoad(async () => {
    const block = await s3.xmlDocument(bucket, 'publicAccessBlock');
    return BLOCKS.map(([name]) => name).filter((name) => block && text(block, name) === 'true');
  }, [s3, bucket]);
  return (
    <Section
      title="Block public access"
      description="Keeps the bucket private, even if a policy or an ACL makes it public by mistake."
    >
      <Await of={found}>{(blocks) => <BlockForm bucket={bucket} blocks={blocks} />}</Await>
    </Section>
  );
}

function BlockForm({ bucket, blocks }: { bucket: string; blocks: string[] }) {
  const { s3 } = useSession();
  const [chosen, setChosen] = useState(blocks);
  const { isRunning, error, run } = useAction();
  const save = () =>
    run(async () => {
      const fields = Object.fromEntries(BLOCKS.map(([name]) => [name, chosen.includes(name)]));
      const body = element('PublicAccessBlockConfiguration', fields);
      await s3.setDocument(bucket, 'publicAccessBlock', body);
      notifyDone('Saved the settings.');
    });
  return (
    <Stack gap="sm">
      <Switch.Group value={chosen} onChange={setChosen}>
        <Stack gap="xs">
          {BLOCKS.map(([name, label]) => (
            <Switch key={name} value={name} label={label} />
          ))}
        </Stack>
      </Switch.Group>
      {error && <Failure error={error} />}
      <Group>
        <Button onClick={save} loading={isRunning}>
          Save settings
        </Button>
      </Group>
    </Stack>
  );
}
