// Browses the objects of a bucket, one page at a time.
import {
  ActionIcon,
  Anchor,
  Badge,
  Box,
  Breadcrumbs,
  Button,
  Checkbox,
  FileButton,
  Group,
  Loader,
  Menu,
  Modal,
  Paper,
  Stack,
  Switch,
  Table,
  Text,
  TextInput,
} from '@mantine/core';
import { useDebouncedValue, useHotkeys } from '@mantine/hooks';
import { useEffect, useRef, useState } from 'react';
import type { DragEvent } from 'react';
import type { Cursor, ObjectRow, Page } from '../../api/s3';
import { fromDrop, fromInput } from '../../api/uploads';
import type { Named } from '../../api/uploads';
import { Await, Confirm, Empty, Failure, notifyDone, useAction } from '../../parts/feedback';
import type { Question } from '../../parts/feedback';
import { bytes, number, plural, time } from '../../parts/format';
import { Icon } from '../../parts/icons';
import { useLoad } from '../../parts/load';
import { to, useRoute } from '../../parts/route';
import { useSession } from '../../session';
import { ObjectDrawer } from './object';
import { save } from './save';

export function Objects({ bucket }: { bucket: string }) {
  const { s3, client, uploads } = useSession();
  const folder = useRoute().query.get('prefix') ?? '';
  const [typed, setTyped] = useState('');
  const [search] = useDebouncedValue(typed, 250);
  const [showsVersions, setShowsVersions] = useState(false);
  // Positions of all pages up to the current one, which is the last.
  const [cursors, setCursors] = useState<Cursor[]>([{}]);
  const [selected, setSelected] = useState<Map<string, ObjectRow>>(new Map());
  const [opened, setOpened] = useState<ObjectRow | null>(null);
  const [question, setQuestion] = useState<Question | null>(null);
  const [isNaming, setNaming] = useState(false);
  const searchField = useRef<HTMLInputElement>(null);
  useHotkeys([['/', () => searchField.current?.focus()]]);

  const prefix = folder + search;
  useEffect(() => {
    setCursors([{}]);
    setSelected(new Map());
  }, [prefix, showsVersions]);
  useEffect(() => setTyped(''), [folder]);

  const at = cursors[cursors.length - 1]!;
  const page = useLoad(
    (signal) =>
      showsVersions
        ? s3.versions(bucket, prefix, at, { signal })
        : s3.list(bucket, prefix, at, signal),
    [s3, bucket, prefix, at, showsVersions],
  );

  const upload = async (files: Named[]) => {
    if (files.length === 0) return;
    await uploads.add(client, bucket, folder, files);
    page.reload();
  };

  const removeSelected = () => {
    const objects = [...selected.values()];
    setQuestion({
      title: `Delete ${plural(objects.length, showsVersions ? 'version' : 'object')}?`,
      text: showsVersions
        ? 'Deleted versions cannot be restored.'
        : 'In a bucket with versioning, you can restore them later.',
      action: 'Delete',
      run: async () => {
        const [error] = await s3.deleteMany(bucket, objects, showsVersions);
        setSelected(new Map());
        page.reload();
        if (error) throw new Error(error);
        notifyDone(`Deleted ${plural(objects.length, 'object')}.`);
      },
    });
  };

  const removeFolder = (prefix: string) =>
    setQuestion({
      title: 'Delete this folder?',
      text: `This deletes every object whose key begins with ${prefix}`,
      action: 'Delete folder',
      run: async () => {
        let total = 0;
        await s3.deletePrefix(bucket, prefix, (count) => (total = count));
        notifyDone(`Deleted ${plural(total, 'object')}.`);
        page.reload();
      },
    });

  return (
    <DropZone onFiles={upload}>
      <Stack gap="sm">
        <Path bucket={bucket} folder={folder} />
        <Group justify="space-between" gap="sm">
          <Group gap="sm">
            <TextInput
              ref={searchField}
              placeholder="Filter by prefix"
              aria-label="Filter by prefix"
              leftSection={<Icon name="search" size={16} />}
              rightSection={page.isLoading && page.data ? <Loader size={14} /> : null}
              value={typed}
              onChange={(event) => setTyped(event.currentTarget.value)}
              w={200}
            />
            <Switch
              label="Old versions"
              checked={showsVersions}
              onChange={(event) => setShowsVersions(event.currentTarget.checked)}
            />
          </Group>
          <Group gap="xs">
            {selected.size > 0 ? (
              <Button
                color="red"
                variant="light"
                leftSection={<Icon name="trash" size={16} />}
                onClick={removeSelected}
              >
                Delete {number(selected.size)}
              </Button>
            ) : (
              <Button variant="default" onClick={() => setNaming(true)}>
                New folder
              </Button>
            )}
            <UploadButton onFiles={upload} />
          </Group>
        </Group>
        <Await of={page}>
          {(found) => (
            <Listing
              page={found}
              folder={folder}
              bucket={bucket}
              selected={selected}
              showsVersions={showsVersions}
              onSelect={setSelected}
              onOpen={setOpened}
              onRemoveFolder={removeFolder}
              isSearch={search !== ''}
            />
          )}
        </Await>
        <Pages
          number={cursors.length}
          next={page.data?.next}
          onBack={() => setCursors(cursors.slice(0, -1))}
          onNext={(next) => setCursors([...cursors, next])}
        />
      </Stack>
      <ObjectDrawer
        bucket={bucket}
        object={opened}
        onClose={() => setOpened(null)}
        onChange={page.reload}
      />
      <Modal opened={isNaming} onClose={() => setNaming(false)} title="New folder">
        <NewFolder
          create={async (name) => {
            await s3.createFolder(bucket, `${folder}${name}/`);
            setNaming(false);
            page.reload();
          }}
        />
      </Modal>
      <Confirm question={question} onClose={() => setQuestion(null)} />
    </DropZone>
  );
}

/** Uploads files that the user drops anywhere on the list. */
function DropZone({
  onFiles,
  children,
}: {
  onFiles: (files: Named[]) => void;
  children: React.ReactNode;
}) {
  const [isOver, setOver] = useState(false);
  const drop = (event: DragEvent) => {
    event.preventDefault();
    setOver(false);
    void fromDrop(event.dataTransfer).then(onFiles);
  };
  return (
    <Box
      className={isOver ? 'drop-target' : undefined}
      data-testid="drop-zone"
      onDragOver={(event) => {
        event.preventDefault();
        setOver(true);
      }}
      onDragLeave={(event) => {
        if (!event.currentTarget.contains(event.relatedTarget as Node)) setOver(false);
      }}
      onDrop={drop}
    >
      {children}
    </Box>
  );
}

function Path({ bucket, folder }: { bucket: string; folder: string }) {
  const names = folder.split('/').slice(0, -1);
  const links = names.map((name, at) => ({
    name: name || '/',
    prefix: `${names.slice(0, at + 1).join('/')}/`,
  }));
  return (
    <Breadcrumbs separatorMargin={6} style={{ flexWrap: 'wrap' }}>
      <Anchor href={to(['buckets', bucket])} size="sm">
        {bucket}
      </Anchor>
      {links.map(({ name, prefix }) => (
        <Anchor key={prefix} href={to(['buckets', bucket], { prefix })} size="sm">
          {name}
        </Anchor>
      ))}
    </Breadcrumbs>
  );
}

function UploadButton({ onFiles }: { onFiles: (files: Named[]) => void }) {
  const folderInput = useRef<HTMLInputElement>(null);
  return (
    <Group gap={1} wrap="nowrap">
      <FileButton multiple onChange={(files) => onFiles(files.map(named))}>
        {(props) => (
          <Button {...props} leftSection={<Icon name="upload" size={16} />} className="split-start">
            Upload
          </Button>
        )}
      </FileButton>
      <Menu position="bottom-end">
        <Menu.Target>
          <Button px={8} aria-label="More ways to upload" className="split-end">
            <Icon name="menu" size={16} />
          </Button>
        </Menu.Target>
        <Menu.Dropdown>
          <Menu.Item
            leftSection={<Icon name="folder" />}
            onClick={() => folderInput.current?.click()}
          >
            Upload a folder
          </Menu.Item>
        </Menu.Dropdown>
      </Menu>
      <input
        ref={folderInput}
        type="file"
        hidden
        multiple
        {...{ webkitdirectory: '' }}
        onChange={(event) => onFiles(fromInput(event.currentTarget.files))}
      />
    </Group>
  );
}

function named(file: File): Named {
  return { file, path: file.name };
}

function Listing({
  page,
  folder,
  bucket,
  selected,
  showsVersions,
  onSelect,
  onOpen,
  onRemoveFolder,
  isSearch,
}: {
  page: Page;
  folder: string;
  bucket: string;
  selected: Map<string, ObjectRow>;
  showsVersions: boolean;
  onSelect: (selected: Map<string, ObjectRow>) => void;
  onOpen: (object: ObjectRow) => void;
  onRemoveFolder: (prefix: string) => void;
  isSearch: boolean;
}) {
  const { s3 } = useSession();
  // Hide the empty object that represents this folder.
  const objects = page.objects.filter(({ key }) => key !== folder);
  const idOf = (object: ObjectRow) => `${object.key}\n${object.versionId ?? ''}`;
  const toggle = (object: ObjectRow) => {
    const changed = new Map(selected);
    if (!changed.delete(idOf(object))) changed.set(idOf(object), object);
    onSelect(changed);
  };
  const isAll = objects.length > 0 && objects.every((object) => selected.has(idOf(object)));
  const toggleAll = () =>
    onSelect(new Map(isAll ? [] : objects.map((object) => [idOf(object), object])));

  if (objects.length === 0 && page.folders.length === 0) {
    return (
      <Paper withBorder>
        <Empty icon="upload" title={isSearch ? 'Nothing found' : 'No objects here'}>
          {isSearch
            ? 'The search finds names in this folder that begin with this text.'
            : 'Drop files or folders here to upload them.'}
        </Empty>
      </Paper>
    );
  }
  return (
    <Paper withBorder style={{ overflow: 'hidden' }}>
      <Table highlightOnHover aria-label="Objects">
        <Table.Thead>
          <Table.Tr>
            <Table.Th w={40}>
              <Checkbox
                aria-label="Select all objects on this page"
                checked={isAll}
                indeterminate={!isAll && selected.size > 0}
                onChange={toggleAll}
                disabled={objects.length === 0}
              />
            </Table.Th>
            <Table.Th>Name</Table.Th>
            <Table.Th w={100}>Size</Table.Th>
            <Table.Th w={170} className="wide-only">
              Modified
            </Table.Th>
            <Table.Th w={50} />
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {page.folders.map((prefix) => (
            <Table.Tr key={prefix}>
              <Table.Td />
              <Table.Td colSpan={2}>
                <Anchor href={to(['buckets', bucket], { prefix })} className="file-name">
                  <Group gap={8} wrap="nowrap">
                    <Icon name="folder" />
                    {prefix.slice(folder.length)}
                  </Group>
                </Anchor>
              </Table.Td>
              <Table.Td className="wide-only" />
              <Table.Td>
                <ActionIcon
                  variant="subtle"
                  color="gray"
                  aria-label={`Delete the folder ${prefix}`}
                  onClick={() => onRemoveFolder(prefix)}
                >
                  <Icon name="trash" />
                </ActionIcon>
              </Table.Td>
            </Table.Tr>
          ))}
          {objects.map((object) => (
            <Table.Tr key={idOf(object)} bg={selected.has(idOf(object)) ? 'cyan.light' : undefined}>
              <Table.Td>
                <Checkbox
                  aria-label={`Select ${object.key}`}
                  checked={selected.has(idOf(object))}
                  onChange={() => toggle(object)}
                />
              </Table.Td>
              <Table.Td>
                <Group gap={8} wrap="nowrap">
                  <Text c="dimmed" component="span" lh={0}>
                    <Icon name="file" />
                  </Text>
                  <Group gap={6}>
                    <Anchor
                      component="button"
                      type="button"
                      ta="left"
                      className="file-name"
                      c={object.isDeleteMarker ? 'dimmed' : undefined}
                      td={object.isDeleteMarker ? 'line-through' : undefined}
                      onClick={() => onOpen(object)}
                    >
                      {object.key.slice(folder.length)}
                    </Anchor>
                    {showsVersions && <VersionBadge object={object} />}
                  </Group>
                </Group>
              </Table.Td>
              <Table.Td style={{ whiteSpace: 'nowrap' }}>
                {object.isDeleteMarker ? '–' : bytes(object.size)}
              </Table.Td>
              <Table.Td className="wide-only" style={{ whiteSpace: 'nowrap' }}>
                {time(object.modified)}
              </Table.Td>
              <Table.Td>
                {!object.isDeleteMarker && (
                  <ActionIcon
                    variant="subtle"
                    color="gray"
                    aria-label={`Download ${object.key}`}
                    onClick={() => save(s3.downloadUrl(bucket, object.key, object.versionId))}
                  >
                    <Icon name="download" />
                  </ActionIcon>
                )}
              </Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Paper>
  );
}

function VersionBadge({ object }: { object: ObjectRow }) {
  if (object.isDeleteMarker) {
    return (
      <Badge variant="light" color="red" size="sm">
        deleted
      </Badge>
    );
  }
  return (
    <Badge variant="light" color={object.isLatest ? 'teal' : 'gray'} size="sm">
      {object.isLatest ? 'current' : 'old'}
    </Badge>
  );
}

function Pages({
  number: current,
  next,
  onBack,
  onNext,
}: {
  number: number;
  next: Cursor | undefined;
  onBack: () => void;
  onNext: (next: Cursor) => void;
}) {
  if (current === 1 && !next) return null;
  return (
    <Group justify="center">
      <Button variant="default" size="sm" disabled={current === 1} onClick={onBack}>
        Previous
      </Button>
      <Text size="sm">Page {number(current)}</Text>
      <Button
        variant="default"
        size="sm"
        disabled={!next}
        onClick={() => {
          if (next) onNext(next);
        }}
      >
        Next
      </Button>
    </Group>
  );
}

function NewFolder({ create }: { create: (name: string) => Promise<void> }) {
  const [name, setName] = useState('');
  const { isRunning, error, run } = useAction();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void run(() => create(name));
      }}
    >
      <Stack>
        <TextInput
          label="Name"
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
          data-autofocus
        />
        {error && <Failure error={error} />}
        <Group justify="flex-end">
          <Button type="submit" loading={isRunning} disabled={!name}>
            Create folder
          </Button>
        </Group>
      </Stack>
    </form>
  );
}
