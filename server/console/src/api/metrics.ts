// Parses metrics in the Prometheus text format, and computes rates between two scrapes.

export interface Sample {
  name: string;
  labels: Record<string, string>;
  value: number;
}

export function parseMetrics(source: string): Sample[] {
  const samples: Sample[] = [];
  for (const line of source.split('\n')) {
    const found = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? (\S+)/.exec(line);
    if (!found) continue;
    const labels: Record<string, string> = {};
    for (const [, name, value] of (found[2] ?? '').matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)) {
      labels[name!] = value!;
    }
    samples.push({ name: found[1]!, labels, value: Number(found[3]) });
  }
  return samples;
}

/** Totals of the S3 requests since the start of the process. */
interface Totals {
  at: number;
  requests: number;
  failed: number;
  seconds: number;
  read: number;
  written: number;
}

/** Rates per second between two scrapes. */
export interface Point {
  at: number;
  requests: number;
  errors: number;
  /** Average latency in milliseconds, or `null` if there were no requests. */
  latency: number | null;
  read: number;
  written: number;
}

export interface Operation {
  name: string;
  requests: number;
  errors: number;
  /** Latency percentiles of recent requests, in milliseconds. */
  p50: number | null;
  p99: number | null;
}

/** Whether the server caused the error. All other errors are about the client's own request. */
function isServerError(outcome: string): boolean {
  return ['InternalError', 'SlowDown', 'ServiceUnavailable', 'StorageFull'].includes(outcome);
}

/** Whether the error only means that a bucket does not have this setting. */
function isUnset(outcome: string): boolean {
  return /^NoSuch(BucketPolicy|TagSet|.*Configuration)$|NotFoundError$/.test(outcome);
}

function isError({ labels }: Sample): boolean {
  const outcome = labels['outcome'] ?? 'ok';
  return outcome !== 'ok' && !isUnset(outcome);
}

function sum(samples: Sample[], name: string, accept: (sample: Sample) => boolean = () => true) {
  return samples.reduce(
    (sum, sample) => (sample.name === name && accept(sample) ? sum + sample.value : sum),
    0,
  );
}

export function totals(samples: Sample[], at: number): Totals {
  return {
    at,
    requests: sum(samples, 'gateway_requests_total'),
    failed: sum(samples, 'gateway_requests_total', isError),
    seconds: sum(samples, 'gateway_request_seconds_sum'),
    read: sum(samples, 'gateway_read_bytes_total'),
    written: sum(samples, 'gateway_written_bytes_total'),
  };
}

/** Returns the rates between two scrapes, or `null` if the process has restarted. */
export function rates(before: Totals, now: Totals): Point | null {
  const seconds = (now.at - before.at) / 1000;
  const requests = now.requests - before.requests;
  if (seconds <= 0 || requests < 0) return null;
  return {
    at: now.at,
    requests: requests / seconds,
    errors: (now.failed - before.failed) / seconds,
    latency: requests > 0 ? ((now.seconds - before.seconds) / requests) * 1000 : null,
    read: (now.read - before.read) / seconds,
    written: (now.written - before.written) / seconds,
  };
}

/** Returns the buckets of the latency histograms. They are cumulative and in ascending order. */
export function latencyBuckets(samples: Sample[]): Sample[] {
  return samples.filter(({ name }) => name === 'gateway_request_seconds_bucket');
}

/**
 * Estimates a latency quantile of the requests between two scrapes, in milliseconds, like
 * `histogram_quantile` in Prometheus.
 */
function quantile(before: Sample[], now: Sample[], operation: string, share: number) {
  const own = (samples: Sample[]) =>
    latencyBuckets(samples).filter(({ labels }) => labels['operation'] === operation);
  const earlier = own(before);
  const buckets = own(now).map(({ labels, value }, at) => ({
    labels,
    value: value - (earlier[at]?.value ?? 0),
  }));
  const rank = share * (buckets[buckets.length - 1]?.value ?? 0);
  if (rank <= 0) return null;
  // The last bucket has no upper bound.
  let [lower, below] = [0, 0];
  for (const { labels, value } of buckets.slice(0, -1)) {
    const upper = Number(labels['le']);
    if (value >= rank) return (lower + ((upper - lower) * (rank - below)) / (value - below)) * 1000;
    [lower, below] = [upper, value];
  }
  return lower * 1000;
}

export function operations(samples: Sample[], before: Sample[]): Operation[] {
  const names = new Set(
    samples.filter((s) => s.name === 'gateway_requests_total').map((s) => s.labels['operation']!),
  );
  return [...names]
    .map((name) => ({
      name,
      requests: sum(samples, 'gateway_requests_total', (s) => s.labels['operation'] === name),
      errors: sum(
        samples,
        'gateway_requests_total',
        (sample) => sample.labels['operation'] === name && isError(sample),
      ),
      p50: quantile(before, samples, name, 0.5),
      p99: quantile(before, samples, name, 0.99),
    }))
    .sort((a, b) => b.requests - a.requests);
}

/** Counts the errors by code since the process started, most frequent first. */
export function errors(samples: Sample[]): { code: string; count: number; isServer: boolean }[] {
  const counts = new Map<string, number>();
  for (const sample of samples) {
    if (sample.name !== 'gateway_requests_total' || !isError(sample)) continue;
    const { value } = sample;
    const code = sample.labels['outcome'] ?? '';
    counts.set(code, (counts.get(code) ?? 0) + value);
  }
  return [...counts]
    .map(([code, count]) => ({ code, count, isServer: isServerError(code) }))
    .sort((a, b) => b.count - a.count);
}
