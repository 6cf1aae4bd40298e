/**
 * The workloads of `cronosdb bench`, one line each:
 *
 *   harness  closed-loop publishers, batches of 100, due in 5 s, one acking subscriber
 *   single   one event per unary call, over many connections
 *   stream   one event per message of a PublishStream, pipelined
 *   drain    events that all fall due at the same moment: how fast they are delivered and acked
 *   lag      20,000 events a second: how late each is delivered
 *   idle     20 events a second: the same on an idle server
 */

/** How events are published. */
export type BenchPublishMode = "batch" | "single" | "stream";

export interface BenchOptions {
  /** "host:port" of the server. */
  readonly address: string;
  readonly call: BenchPublishMode;
  /** The number of closed-loop publishers, or of streams in a stream workload. */
  readonly publishers: number;
  /** The number of connections that the publishers share. Subscribers use separate connections. */
  readonly connections: number;
  /** The number of events per call or stream message. */
  readonly batch: number;
  /** The maximum number of messages in flight per stream. */
  readonly window: number;
  readonly payloadBytes: number;
  /** The delay from the start of a call to the due time of its events. */
  readonly delayMs: number;
  /** If true, all events are due at the same time, `delayMs` after the start of the run. */
  readonly sameDue: boolean;
  /** How long to publish. It is ignored if `events` is not 0. */
  readonly durationMs: number;
  readonly events: number;
  /** The target rate in events per second, or 0 for no limit. */
  readonly rate: number;
  /** The number of topics. They are assigned to the publishers round-robin. */
  readonly topics: number;
  /** The number of subscribers per topic, all in one consumer group. */
  readonly subscribers: number;
  /** The maximum number of unacknowledged events per subscriber. The server may lower it. */
  readonly credits: number;
  /** The number of partitions per topic, or 0 for the server's default. */
  readonly partitions: number;
  /** If true, the topics are not deleted after the run. */
  readonly keepTopic: boolean;
}

const harness: BenchOptions = {
  address: "localhost:9000",
  call: "batch",
  publishers: 30,
  connections: 6,
  batch: 100,
  window: 256,
  payloadBytes: 256,
  delayMs: 5_000,
  sameDue: false,
  durationMs: 30_000,
  events: 0,
  rate: 0,
  topics: 1,
  subscribers: 1,
  credits: 100_000,
  partitions: 0,
  keepTopic: false,
};

export const benchProfiles = {
  harness,
  single: { ...harness, call: "single", publishers: 50, connections: 25, batch: 1 },
  stream: { ...harness, call: "stream", publishers: 4, connections: 4, batch: 1 },
  drain: { ...harness, sameDue: true, delayMs: 10_000, events: 500_000 },
  lag: { ...harness, publishers: 10, delayMs: 2_000, rate: 20_000 },
  idle: { ...harness, publishers: 1, connections: 1, batch: 1, delayMs: 500, rate: 20 },
} as const satisfies Record<string, BenchOptions>;

export type BenchProfile = keyof typeof benchProfiles;

/** Returns the options of a workload with `overrides` applied. */
export function resolveBenchOptions(
  profile: BenchProfile,
  overrides: Partial<BenchOptions> = {},
): BenchOptions {
  return { ...benchProfiles[profile], ...overrides };
}
