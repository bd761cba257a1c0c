// Versioning, encryption, quota and tags of a bucket.
import { Button, Group, Select, Stack, Switch, TextInput } from '@mantine/core';
import { useState } from 'react';
import { element, text } from '../../../api/client';
import { Await, Failure, notifyDone, useAction } from '../../../parts/feedback';
import { useLoad } from '../../../parts/load';
import { QuotaForm } from '../../../parts/quota';
import { Section } from '../../../parts/section';
import { TagEditor } from '../../../parts/tags';
import { useSession } from '../../../session';
import { quotaPath } from '../../buckets';

export function General({ bucket }: { bucket: string }) {
  const { s3, isAdmin } = useSession();
  return (
    <>
      <Versioning bucket={bucket} />
      <Encryption bucket={bucket} />
      {isAdmin && <Quota bucket={bucket} />}
      <Section title="Tags">
        <TagEditor
          load={() => s3.tags(bucket)}
          save={(tags) => s3.setTags(bucket, tags)}
          max={50}
        />
      </Section>
    </>
  );
}

function Versioning({ bucket }: { bucket: string }) {
  const { s3 } = useSession();
  const { isRunning, error, run } = useAction();
  const found = useLoad(async () => {
    const [isOn, lock] = await Promise.all([
      s3.keepsVersions(bucket),
      s3.xmlDocument(bucket, 'object-lock'),
    ]);
    return { isOn, isLocked: lock !== null };
  }, [s3, bucket]);
  const set = (isOn: boolean) =>
    run(async () => {
      const Status = isOn ? 'Enabled' : 'Suspended';
      await s3.setDocument(bucket, 'versioning', element('VersioningConfiguration', { Status }));
      notifyDone(isOn ? 'Turned on versioning.' : 'Turned off versioning. Existing versions stay.');
      found.reload();
    });
  return (
    <Section
      title="Versioning"
      description="Keeps the old versions of replaced and deleted objects, so that you can restore them."
    >
      <Await of={found}>
        {({ isOn, isLocked }) => (
          <Switch
            label="Keep old versions"
            description={isLocked ? 'Always on, because the bucket has object lock.' : undefined}
            checked={isOn}
            disabled={isRunning || isLocked}
            onChange={(event) => set(event.currentTarget.checked)}
          />
        )}
      </Await>
      {error && <Failure error={error} />}
    </Section>
  );
}

const ALGORITHMS = [
  { value: '', label: 'Not encrypted' },
  { value: 'AES256', label: "Encrypted with the server's key (SSE-S3)" },
  { value: 'aws:kms', label: 'Encrypted with a named key (SSE-KMS)' },
];

function Encryption({ bucket }: { bucket: string }) {
  const { s3 } = useSession();
  const found = useLoad(async () => {
    const encryption = await s3.xmlDocument(bucket, 'encryption');
    return {
      algorithm: encryption ? text(encryption, 'SSEAlgorithm') : '',
      keyName: encryption ? text(encryption, 'KMSMasterKeyID') : '',
      bucketKey: encryption ? text(encryption, 'BucketKeyEnabled') : 'false',
    };
  }, [s3, bucket]);
  return (
    <Section
      title="Encryption"
      description="Applies to uploads that do not specify their own encryption."
    >
      <Await of={found}>{(state) => <EncryptionForm bucket={bucket} {...state} />}</Await>
    </Section>
  );
}

function EncryptionForm(state: {
  bucket: string;
  algorithm: string;
  keyName: string;
  /** The form does not show this setting, but keeps it when saving. */
  bucketKey: string;
}) {
  const { s3 } = useSession();
  const { bucket, bucketKey } = state;
  const [algorithm, setAlgorithm] = useState(state.algorithm);
  const [key, setKey] = useState(state.keyName);
  const { isRunning, error, run } = useAction();
  const save = () =>
    run(async () => {
      if (algorithm === '') {
        await s3.deleteDocument(bucket, 'encryption');
      } else {
        const KMSMasterKeyID = (algorithm === 'aws:kms' && key) || undefined;
        const Rule = {
          ApplyServerSideEncryptionByDefault: { SSEAlgorithm: algorithm, KMSMasterKeyID },
          BucketKeyEnabled: bucketKey,
        };
        const body = element('ServerSideEncryptionConfiguration', { Rule });
        await s3.setDocument(bucket, 'encryption', body);
      }
      notifyDone('Saved the encryption settings.');
    });
  return (
    <Stack gap="sm">
      <Select
        aria-label="Encryption"
        data={ALGORITHMS}
        value={algorithm}
        allowDeselect={false}
        onChange={(value) => setAlgorithm(value ?? '')}
      />
      {algorithm === 'aws:kms' && (
        <TextInput
          label="Key name"
          description="If empty, the server's default key is used."
          value={key}
          onChange={(event) => setKey(event.currentTarget.value)}
        />
      )}
      {error && <Failure error={error} />}
      <Group>
        <Button onClick={save} loading={isRunning}>
          Save encryption
        </Button>
      </Group>
    </Stack>
  );
}

function Quota({ bucket }: { bucket: string }) {
  const { admin } = useSession();
  const found = useLoad(() => admin.quota(quotaPath(bucket)), [admin, bucket]);
  return (
    <Section
      title="Quota"
      description="The server refuses writes that would exceed the quota. Old versions count."
    >
      <Await of={found}>{(info) => <QuotaForm info={info} onSaved={found.reload} />}</Await>
    </Section>
  );
}
