// Client of the administration API, which the console's listener serves under `/_console/api`.
import type { Client } from './client';

export interface Status {
  problems: string[];
  om: {
    buckets: number;
    deleted_pending: number;
    open_keys: number;
    can_write: boolean;
    background: { name: string; passes: number; failures: number; last_error: string | null }[];
  } | null;
  scm: {
    cluster_id: string;
    safe_mode: { on: boolean; waits_for: string[] };
    datanodes: { healthy: number; stale: number; dead: number };
    open_pipelines: number;
    containers: number;
    under_replicated: number;
    missing: number;
    blocks_to_delete: number;
    damaged_blocks: number;
    lost_blocks: number;
  } | null;
  storage: { capacity: number; used: number; free: number };
}

export interface Disk {
  path: string;
  capacity: number;
  used: number;
  remaining: number;
  failed: string | null;
  read_errors: number;
}

export interface Datanode {
  id: string | number;
  name: string;
  state: 'healthy' | 'stale' | 'dead';
  operational_state: 'in-service' | 'decommissioning' | 'decommissioned';
  last_heartbeat_ms: number | null;
  disks: Disk[];
  containers: number;
}

export interface Service {
  id: string;
  type: string;
  host: string;
  ports: Record<string, number>;
  role: string | null;
  version: string;
}

export interface Account {
  id: string;
  account_id: string;
  volume: string;
  display_name: string;
  email: string | null;
  admin: boolean;
  access_keys: string[];
}

export interface QuotaInfo {
  /** Volume or bucket, such as `s3v` or `s3v/photos`. */
  id: string;
  quota: { bytes: number | null; objects: number | null };
  usage: { bytes: number; objects: number } | null;
}

export interface Volume extends QuotaInfo {
  owner: string;
}

export interface Explanation {
  id: string;
  time: string;
  caller: string;
  bucket: string | null;
  why: string;
}

export class Admin {
  constructor(private readonly client: Client) {}

  private async json<T>(path: string, query: [string, string][] = [], method = 'GET'): Promise<T> {
    const response = await this.client.send({ method, path: `/_console/api${path}`, query });
    return response.json();
  }

  status = () => this.json<Status>('/admin/v1/status');
  datanodes = () => this.json<Datanode[]>('/admin/v1/datanodes');
  services = () => this.json<Service[]>('/serviceList');
  accounts = () => this.json<Account[]>('/admin/v1/accounts');
  volumes = () => this.json<Volume[]>('/admin/v1/volumes');

  createAccount(id: string, email: string, volume: string) {
    const query: [string, string][] = [['id', id]];
    if (email) query.push(['email', email]);
    if (volume) query.push(['volume', volume]);
    return this.json<{ access_key: string; secret_key: string }>(
      '/admin/v1/accounts',
      query,
      'PUT',
    );
  }

  deleteAccount(id: string) {
    return this.json('/admin/v1/accounts', [['id', id]], 'DELETE');
  }

  /** `of` is a volume, such as `s3v`, or a bucket, such as `s3v/photos`. */
  quota(of: string) {
    return this.json<QuotaInfo>('/admin/v1/quota', [['of', of]]);
  }

  setQuota(of: string, bytes: string, objects: string) {
    const query: [string, string][] = [
      ['of', of],
      ['bytes', bytes],
      ['objects', objects],
    ];
    return this.json<QuotaInfo>('/admin/v1/quota', query, 'POST');
  }

  explain(id: string) {
    return this.json<Explanation>('/admin/v1/explain', [['id', id]]);
  }

  /** Returns the metrics of the process that serves this page, in the Prometheus text format. */
  async metrics(): Promise<string> {
    return (await this.client.send({ path: '/_console/api/metrics' })).text();
  }
}
