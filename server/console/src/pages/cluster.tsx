// State of the cluster: problems, storage, redundancy, processes and disks.
import {
  Alert,
  Badge,
  Group,
  List,
  Paper,
  Progress,
  SimpleGrid,
  Stack,
  Table,
  Text,
  Title,
} from '@mantine/core';
import type { ReactNode } from 'react';
import type { Datanode, Disk, Service, Status } from '../api/admin';
import { Await } from '../parts/feedback';
import { bytes, capitalize, number, plural } from '../parts/format';
import { Icon } from '../parts/icons';
import { useInterval, useLoad } from '../parts/load';
import { Section } from '../parts/section';
import { useSession } from '../session';

const REFRESH_EVERY = 5000;

export function Cluster() {
  const { admin } = useSession();
  const state = useLoad(async () => {
    const [status, datanodes, services] = await Promise.all([
      admin.status(),
      admin.datanodes(),
      admin.services(),
    ]);
    return { status, datanodes, services };
  }, [admin]);
  useInterval(state.reload, REFRESH_EVERY);
  return (
    <Stack>
      <Title order={1} size="h2">
        Cluster
      </Title>
      <Await of={state}>
        {({ status, datanodes, services }) => (
          <>
            <Problems problems={status.problems} />
            <Numbers status={status} datanodes={datanodes.length} />
            <Datanodes datanodes={datanodes} />
            <Processes services={services} />
            {status.om && <Background of={status.om.background} />}
          </>
        )}
      </Await>
    </Stack>
  );
}

function Problems({ problems }: { problems: string[] }) {
  if (problems.length === 0) {
    return (
      <Alert color="teal" icon={<Icon name="check" />} title="Healthy">
        No known problems.
      </Alert>
    );
  }
  return (
    <Alert color="red" icon={<Icon name="alert" />} title={plural(problems.length, 'problem')}>
      <List size="sm">
        {problems.map((problem) => (
          <List.Item key={problem}>{problem}</List.Item>
        ))}
      </List>
    </Alert>
  );
}

export function Figure({
  label,
  value,
  children,
}: {
  label: string;
  value: string;
  children?: ReactNode;
}) {
  return (
    <Paper withBorder p="md">
      <Text size="sm" c="dimmed">
        {label}
      </Text>
      <Text fw={650} size="xl" lh={1.4}>
        {value}
      </Text>
      <Text size="xs" c="dimmed" component="div">
        {children}
      </Text>
    </Paper>
  );
}

function Numbers({
  status: { storage, scm, om },
  datanodes,
}: {
  status: Status;
  datanodes: number;
}) {
  const used = storage.capacity > 0 ? 1 - storage.free / storage.capacity : 0;
  return (
    <SimpleGrid cols={{ base: 1, xs: 2, md: 4 }}>
      <Figure label="Free space" value={bytes(storage.free)}>
        <Progress value={used * 100} color={spaceColor(used)} my={6} aria-label="Used space" />
        of {bytes(storage.capacity)} on all disks
      </Figure>
      {om && (
        <Figure label="Buckets" value={number(om.buckets)}>
          {om.can_write ? 'Writes are possible.' : 'Writes are not possible.'}{' '}
          {om.open_keys > 0 && `${plural(om.open_keys, 'upload')} in progress.`}
        </Figure>
      )}
      {scm && (
        <>
          <Figure label="Healthy datanodes" value={`${scm.datanodes.healthy} of ${datanodes}`}>
            {scm.datanodes.stale + scm.datanodes.dead === 0
              ? 'Every datanode responds.'
              : `${scm.datanodes.stale} not responding, ${scm.datanodes.dead} dead.`}
          </Figure>
          <Redundancy scm={scm} isSingle={datanodes === 1} />
        </>
      )}
    </SimpleGrid>
  );
}

function Redundancy({ scm, isSingle }: { scm: NonNullable<Status['scm']>; isSingle: boolean }) {
  const repairs = scm.under_replicated;
  const lost = scm.missing + scm.lost_blocks;
  const complete = isSingle ? 'One copy' : 'Complete';
  const value = lost > 0 ? 'Data missing' : repairs > 0 ? 'Reduced' : complete;
  const details = isSingle
    ? 'A single server keeps one copy of each object.'
    : `${plural(scm.containers, 'container')}, fully replicated.`;
  return (
    <Figure label="Redundancy" value={value}>
      {lost + repairs === 0 && details}
      {scm.missing > 0 && `${plural(scm.missing, 'container')} without a reachable copy. `}
      {scm.lost_blocks > 0 && `${plural(scm.lost_blocks, 'block')} without an intact copy. `}
      {repairs > 0 && `${plural(repairs, 'container')} with too few copies.`}
      {scm.damaged_blocks > 0 && ` ${plural(scm.damaged_blocks, 'damaged block')}.`}
      {scm.blocks_to_delete > 0 &&
        ` ${plural(scm.blocks_to_delete, 'block')} waiting for deletion.`}
    </Figure>
  );
}

const COLORS = { healthy: 'teal', stale: 'yellow', dead: 'red' };

function Datanodes({ datanodes }: { datanodes: Datanode[] }) {
  const rows = datanodes.flatMap((node) => node.disks.map((disk) => ({ node, disk })));
  return (
    <Section title="Disks">
      <Table aria-label="Disks">
        <Table.Thead>
          <Table.Tr>
            <Table.Th>Datanode</Table.Th>
            <Table.Th className="wide-only">Disk</Table.Th>
            <Table.Th>Space</Table.Th>
            <Table.Th className="wide-only">State</Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {rows.map(({ node, disk }) => (
            <Table.Tr key={`${node.id} ${disk.path}`}>
              <Table.Td>
                <Group gap="xs">
                  {node.name}
                  <Badge size="sm" variant="light" color={COLORS[node.state]}>
                    {node.state}
                  </Badge>
                  {node.operational_state !== 'in-service' && (
                    <Badge size="sm" variant="light" color="gray">
                      {node.operational_state}
                    </Badge>
                  )}
                </Group>
              </Table.Td>
              <Table.Td className="wide-only mono">{disk.path}</Table.Td>
              <Table.Td miw={130}>
                <Space disk={disk} />
              </Table.Td>
              <Table.Td className="wide-only">{stateOf(node, disk)}</Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Section>
  );
}

function spaceColor(used: number): string | undefined {
  return used > 0.9 ? 'red' : undefined;
}

function Space({ disk }: { disk: Disk }) {
  const part = disk.capacity > 0 ? 1 - disk.remaining / disk.capacity : 0;
  return (
    <>
      <Progress
        value={part * 100}
        color={spaceColor(part)}
        aria-label={`Used space of ${disk.path}`}
      />
      <Text size="xs" c="dimmed" mt={2}>
        {bytes(disk.remaining)} free
      </Text>
    </>
  );
}

function stateOf(node: Datanode, { failed, read_errors }: Disk): string {
  if (node.state !== 'healthy') return 'Unreachable';
  if (failed) return `Out of service: ${failed}`;
  return read_errors > 0 ? plural(read_errors, 'read error') : 'OK';
}

const ROLES: Record<string, string> = {
  om: 'Namespace (om)',
  scm: 'Storage (scm)',
  datanode: 'Datanode',
  gateway: 'Gateway',
};

function Processes({ services }: { services: Service[] }) {
  const versions = new Set(services.map(({ version }) => version));
  return (
    <Section
      title="Processes"
      description={versions.size > 1 ? 'The processes do not all run the same version.' : undefined}
    >
      <Table aria-label="Processes">
        <Table.Thead>
          <Table.Tr>
            <Table.Th>Role</Table.Th>
            <Table.Th>Name</Table.Th>
            <Table.Th className="wide-only">Ports</Table.Th>
            <Table.Th className="wide-only">Version</Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {services.map((service) => (
            <Table.Tr key={`${service.type} ${service.id}`}>
              <Table.Td>{ROLES[service.type.toLowerCase()] ?? service.type}</Table.Td>
              <Table.Td>
                <Group gap="xs">
                  {service.id}
                  {service.role && (
                    <Badge
                      size="sm"
                      variant="light"
                      color={service.role === 'leader' ? 'cyan' : 'gray'}
                    >
                      {service.role}
                    </Badge>
                  )}
                </Group>
              </Table.Td>
              <Table.Td className="wide-only">
                {Object.entries(service.ports)
                  .map(([name, port]) => `${name} ${port}`)
                  .join(', ')}
              </Table.Td>
              <Table.Td className="wide-only">{service.version}</Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Section>
  );
}

function Background({ of }: { of: NonNullable<Status['om']>['background'] }) {
  return (
    <Section title="Background work">
      <Table aria-label="Background work">
        <Table.Tbody>
          {of.map(({ name, passes, failures, last_error }) => (
            <Table.Tr key={name}>
              <Table.Td>{capitalize(name.replace(/[-:]/g, ' '))}</Table.Td>
              <Table.Td className="wide-only">{plural(passes, 'run')}</Table.Td>
              <Table.Td>
                {last_error ?? (failures > 0 ? plural(failures, 'failure') : 'OK')}
              </Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Section>
  );
}
