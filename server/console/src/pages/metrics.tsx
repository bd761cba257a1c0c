// Live charts of the requests to the process that serves this page.
import { Badge, Paper, SimpleGrid, Stack, Table, Text, Title } from '@mantine/core';
import { useCallback, useEffect, useState } from 'react';
import type { Admin } from '../api/admin';
import { errors, latencyBuckets, operations, parseMetrics, rates, totals } from '../api/metrics';
import type { Point, Sample } from '../api/metrics';
import { Chart } from '../parts/chart';
import type { Series } from '../parts/chart';
import { Empty, Failure } from '../parts/feedback';
import { breakable, bytes, milliseconds, number } from '../parts/format';
import { useInterval } from '../parts/load';
import { Section } from '../parts/section';
import { useSession } from '../session';

const READ_EVERY = 2000;
/** Ten minutes. */
const MAX_POINTS = 300;
/** Number of scrapes that the latency percentiles cover: one minute. */
const MAX_SCRAPES = 31;

/** Keeps the points while the user is on another page. */
const history: { of: Admin | null; last: ReturnType<typeof totals> | null; points: Point[] } = {
  of: null,
  last: null,
  points: [],
};

function useMetrics() {
  const { admin } = useSession();
  const [samples, setSamples] = useState<Sample[]>([]);
  const [scrapes, setScrapes] = useState<Sample[][]>([]);
  const [error, setError] = useState<Error>();
  const read = useCallback(async () => {
    try {
      const found = parseMetrics(await admin.metrics());
      const now = totals(found, Date.now());
      if (history.of !== admin) Object.assign(history, { of: admin, last: null, points: [] });
      const point = history.last && rates(history.last, now);
      if (point) history.points = [...history.points, point].slice(-MAX_POINTS);
      history.last = now;
      setSamples(found);
      // Without a point, this is the first scrape or the process has restarted.
      setScrapes((known) => [...(point ? known : []), latencyBuckets(found)].slice(-MAX_SCRAPES));
      setError(undefined);
    } catch (error) {
      setError(error as Error);
    }
  }, [admin]);
  useEffect(() => void read(), [read]);
  useInterval(read, READ_EVERY);
  const points = history.of === admin ? history.points : [];
  return { samples, before: scrapes[0] ?? [], error, points };
}

function rate(value: number): string {
  return value >= 10 || Number.isInteger(value) ? number(Math.round(value)) : value.toFixed(1);
}

export function Metrics() {
  const { samples, before, error, points } = useMetrics();
  const times = points.map(({ at }) => at);
  const last = points[points.length - 1];
  const card = (
    title: string,
    series: Series[],
    format: (value: number) => string,
    current: string,
    isBytes = false,
  ) => (
    <Paper withBorder p="md">
      <Text size="sm" c="dimmed">
        {title}
      </Text>
      <Text fw={650} size="xl" lh={1.4} mb="xs">
        {current}
      </Text>
      <Chart title={title} times={times} series={series} format={format} isBytes={isBytes} />
    </Paper>
  );
  const of = (get: (point: Point) => number | null) => points.map(get);
  const perSecond = (value: number) => `${bytes(value)}/s`;
  return (
    <Stack>
      <div>
        <Title order={1} size="h2">
          Metrics
        </Title>
        <Text c="dimmed" size="sm">
          Requests to this server or gateway. Prometheus can read the same values from{' '}
          <span className="mono">/metrics</span> on the administration port.
        </Text>
      </div>
      {error && <Failure error={error} />}
      <SimpleGrid cols={{ base: 1, md: 2 }}>
        {card(
          'Requests per second',
          [{ label: 'Requests', values: of((point) => point.requests) }],
          rate,
          last ? rate(last.requests) : '–',
        )}
        {card(
          'Average response time',
          [{ label: 'Time', values: of((point) => point.latency) }],
          milliseconds,
          last?.latency ? milliseconds(last.latency) : '–',
        )}
        {card(
          'Errors per second',
          [{ label: 'Errors', values: of((point) => point.errors), isBad: true }],
          rate,
          last ? rate(last.errors) : '–',
        )}
        {card(
          'Data read (solid) and written (dotted)',
          [
            { label: 'Read', values: of((point) => point.read) },
            { label: 'Written', values: of((point) => point.written) },
          ],
          perSecond,
          last ? perSecond(last.read + last.written) : '–',
          true,
        )}
      </SimpleGrid>
      <Operations samples={samples} before={before} />
      <Errors samples={samples} />
    </Stack>
  );
}

function Operations({ samples, before }: { samples: Sample[]; before: Sample[] }) {
  const rows = operations(samples, before).slice(0, 15);
  return (
    <Section
      title="Operations"
      description="Totals since the process started, and estimated latencies of recent requests"
    >
      <Table aria-label="Operations">
        <Table.Thead>
          <Table.Tr>
            <Table.Th>Operation</Table.Th>
            <Table.Th ta="right">Requests</Table.Th>
            <Table.Th ta="right">Errors</Table.Th>
            <Table.Th ta="right" className="wide-only">
              Median
            </Table.Th>
            <Table.Th ta="right" className="wide-only">
              99th percentile
            </Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {rows.map(({ name, requests, errors, p50, p99 }) => (
            <Table.Tr key={name}>
              <Table.Td className="file-name">
                {name === 'none' ? 'Other requests' : breakable(name)}
              </Table.Td>
              <Table.Td ta="right">{number(requests)}</Table.Td>
              <Table.Td ta="right">{number(errors)}</Table.Td>
              <Table.Td ta="right" className="wide-only">
                {p50 === null ? '–' : milliseconds(p50)}
              </Table.Td>
              <Table.Td ta="right" className="wide-only">
                {p99 === null ? '–' : milliseconds(p99)}
              </Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
    </Section>
  );
}

function Errors({ samples }: { samples: Sample[] }) {
  const rows = errors(samples);
  return (
    <Section title="Errors since the process started">
      {rows.length === 0 ? (
        <Empty icon="check" title="No errors" />
      ) : (
        <Table aria-label="Errors">
          <Table.Tbody>
            {rows.map(({ code, count, isServer }) => (
              <Table.Tr key={code}>
                <Table.Td className="file-name">{breakable(code)}</Table.Td>
                <Table.Td>
                  <Badge variant="light" color={isServer ? 'red' : 'gray'}>
                    {isServer ? 'server' : 'client'}
                  </Badge>
                </Table.Td>
                <Table.Td ta="right">{number(count)}</Table.Td>
              </Table.Tr>
            ))}
          </Table.Tbody>
        </Table>
      )}
    </Section>
  );
}
