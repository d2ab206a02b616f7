import { parseArgs } from 'node:util';
import { type Config, defaultConfig } from '../../../raft/config.ts';
import { asError } from '../../../raft/errors.ts';
import type { TLSCredentials } from '../../../transport/stream/tls-stream-layer.ts';

/** The parsed command-line options. */
export interface PeerOptions {
  readonly id: string;
  readonly bind: string;
  readonly advertise: string | null;
  readonly peersJson: string | null;
  readonly acceptDataLoss: boolean;
  readonly data: string;
  readonly store: string;
  readonly snapshots: string;
  readonly fsm: string;
  readonly config: object;
  readonly transport: TransportOptions;
  readonly observe: boolean;
  /** Serves `quorate/cluster`, and sends writes and reads through it. */
  readonly cluster: boolean;
  /** Enables fault injection through the `disk` request. */
  readonly faultyDisk: boolean;
  readonly logLevel: string;
  readonly tunesGC: boolean;
  /** Number of unrelated objects to keep alive. */
  readonly ballast: number;
  /** If positive, the node uses the customer FSM with this many initial records. */
  readonly customers: number;
  /** The replica settings as JSON, or `null` for a Raft node. */
  readonly replica: string | null;
}

/** The parsed value of `--transport`. */
interface TransportOptions {
  readonly maxPool: number;
  readonly maxRPCsInFlight: number;
  readonly timeout: number;
  readonly msgpackUseNewTimeFormat: boolean;
  /** Dial addresses by server ID, so that each link can go through a proxy. */
  readonly addresses: ReadonlyMap<string, string> | null;
  /** This node's certificate, key and trusted CA. */
  readonly tls: TLSCredentials | null;
  /** Compresses snapshots on the wire. */
  readonly gzip: boolean;
}

/** Parses a JSON object. @throws Error prefixed with `what` if the text is invalid */
export function parseJSONObject(what: string, text: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(`${what}: ${asError(error).message}`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new Error(`${what}: expected a JSON object, got ${text}`);
  }
  return { ...value };
}

function assertKnownFields(what: string, fields: object, known: readonly string[]): void {
  for (const field of Object.keys(fields)) {
    if (!known.includes(field)) throw new Error(`${what}: unknown field ${field}`);
  }
}

const CONFIG_FIELDS = [...Object.keys(defaultConfig()), 'eagerCommit'].filter(
  (field) => field !== 'localID' && field !== 'logLevel',
);

/** Returns hashicorp's defaults overridden by `fields`. The node validates the values. */
export function configOf(fields: object, localID: string): Config {
  assertKnownFields('--config', fields, CONFIG_FIELDS);
  return { ...defaultConfig(), ...fields, localID };
}

const TRANSPORT_FIELDS = [
  'maxPool',
  'maxRPCsInFlight',
  'timeout',
  'msgpackUseNewTimeFormat',
  'addresses',
  'tls',
  'gzip',
];

function credentialsOf(fields: unknown): TLSCredentials | null {
  if (typeof fields !== 'object' || fields === null) return null;
  const { ca, cert, key } = Object.fromEntries(Object.entries(fields));
  return { ca: String(ca), cert: String(cert), key: String(key) };
}

function parseTransport(text: string): TransportOptions {
  const fields = parseJSONObject('--transport', text);
  assertKnownFields('--transport', fields, TRANSPORT_FIELDS);
  const number = (field: string, fallback: number): number => {
    const value = fields[field] ?? fallback;
    if (typeof value === 'number') return value;
    throw new Error(`--transport: expected a number for ${field}, got ${String(value)}`);
  };
  const { addresses, msgpackUseNewTimeFormat } = fields;
  return {
    maxPool: number('maxPool', 3),
    maxRPCsInFlight: number('maxRPCsInFlight', 0),
    timeout: number('timeout', 10_000),
    msgpackUseNewTimeFormat: msgpackUseNewTimeFormat === true,
    tls: credentialsOf(fields['tls']),
    gzip: fields['gzip'] === true,
    addresses:
      typeof addresses === 'object' && addresses !== null
        ? new Map(Object.entries(addresses).map(([id, address]) => [id, String(address)]))
        : null,
  };
}

/** Parses the command line. @throws Error if it is invalid */
export function parseOptions(args: string[]): PeerOptions {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    args,
    strict: true,
    options: {
      id: text,
      bind: text,
      advertise: text,
      'peers-json': text,
      'accept-data-loss': { type: 'boolean' },
      data: text,
      store: text,
      snapshots: text,
      config: text,
      transport: text,
      fsm: text,
      replica: text,
      ballast: text,
      customers: text,
      'tune-gc': { type: 'boolean' },
      observe: { type: 'boolean' },
      cluster: { type: 'boolean' },
      'faulty-disk': { type: 'boolean' },
      'log-level': text,
    },
  });
  const { id, bind, data } = values;
  if (!id || !bind || !data) throw new Error('--id, --bind and --data are required');
  return {
    id,
    bind,
    data,
    advertise: values.advertise ?? null,
    peersJson: values['peers-json'] ?? null,
    acceptDataLoss: values['accept-data-loss'] ?? false,
    store: values.store ?? 'wal',
    snapshots: values.snapshots ?? 'file',
    fsm: values.fsm ?? 'plain',
    config: parseJSONObject('--config', values.config ?? '{}'),
    transport: parseTransport(values.transport ?? '{}'),
    replica: values.replica ?? null,
    tunesGC: values['tune-gc'] ?? false,
    ballast: Number(values.ballast ?? 0),
    customers: Number(values.customers ?? 0),
    observe: values.observe ?? false,
    cluster: values.cluster ?? false,
    faultyDisk: values['faulty-disk'] ?? false,
    logLevel: values['log-level'] ?? 'WARN',
  };
}
