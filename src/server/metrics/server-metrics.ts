/**
 * Produces the Prometheus text of /metrics: the engine's counters and timings, gauges that are
 * computed at each scrape, and metrics about requests and the process.
 *
 * Names have the form cronosdb_<what>_<unit>, and counters end in _total. A test checks that
 * docs/operations/running.md lists them all.
 */
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from "prom-client";
import type { ClusterView, NodeView } from "../../cluster/cluster-view.ts";
import type { LimitStatistics } from "../../engine/limits/limits.ts";
import { engineCounters, engineTimings } from "../../engine/common/metrics.ts";
import type {
  EngineCounter,
  EngineMetrics,
  EngineStats,
  EngineTiming,
  StatsSource,
} from "../../engine/common/metrics.ts";
import type { UdpListenerStatistics } from "../../protocols/udp/listen.ts";
import type { FinishedCallMetrics } from "../../protocols/grpc/services/call-tracking.ts";
import type { FinishedRequestMetrics } from "../../protocols/http/http-server.ts";
import type { BackupStatistics } from "../backup-scheduler.ts";
import { LimitMetrics } from "./limit-metrics.ts";
import { MemoryMetrics } from "./memory-metrics.ts";
import type { MemoryBudgetStatus } from "../../protocols/memory-budget-status.ts";
import { commandDurationHistograms, mergeGauges } from "./process-figures.ts";
import type { ProcessFigures } from "./process-figures.ts";
import { TimingHistogram } from "./timing-histogram.ts";
import { ShardMetrics } from "./shard-metrics.ts";
import type { ShardReport } from "../../sharding/sharding-runtime.ts";
import type { DroppedSamples } from "../../protocols/http/influx/dropped-samples.ts";

const gauges = {
  topics: "Topics",
  subscriptions: "Active subscriptions, and clients that wait in EVENT.TAKE",
  schedules: "Recurring schedules",
  eventsPending: "Events not yet due",
  eventsReady: "Due events that wait for a consumer",
  eventsInFlight: "Events delivered and not acknowledged",
  deadLetters: "Dead letters",
  documentCursors: "Open cursors of document queries",
  documentWatches: "Clients that watch documents",
  indexBuilds: "Indexes of documents that are being built",
  logBytes: "Size of the log",
  logSegments: "Segment files of the log",
  logFirstIndex: "Index of the oldest record in the log",
  logHeadIndex: "Index of the newest durable record",
  memtableBytes: "Size of the rows that are not yet in the base tree",
  transactionsOpen: "Open transactions (BEGIN)",
  transactionAgeMsMax: "Milliseconds since the oldest open transaction began",
  snapshotAgeMsMax: "Age of the oldest snapshot held by a transaction or query, in milliseconds",
  snapshotPinnedBytes: "Bytes on disk that open transactions and queries keep from being reused",
  storeBytesOnDisk: "Size of the base tree's files",
  storeBytesUsed: "Size of the rows in the base tree's files",
  storeRows: "Rows in the base tree",
  readOnly: "1 while writes are rejected, all or those that do not free space; else 0",
  clockBehindMs: "Milliseconds that the machine's clock is behind the newest record",
  seriesStreams: "Open streams of time series",
  standingQueryLagMsMax: "Lag of the slowest continuous query, subscription or stream of series",
  standingQueriesFailing: "Continuous queries, subscriptions and bindings whose last run failed",
} as const satisfies Record<keyof EngineStats, string>;

const counterNames = Object.keys(engineCounters) as EngineCounter[];
const timingNames = Object.keys(engineTimings) as EngineTiming[];
const gaugeNames = Object.keys(gauges) as (keyof EngineStats)[];

/** The bucket bounds of the request duration histograms, in seconds. */
const requestBounds = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 1, 5, 30];
/**
 * The sampling interval of the event loop delay. A shorter one would cost an idle server CPU time.
 */
const eventLoopPrecisionMs = 100;

/** The statistics of the RESP listener. */
export interface RespStatistics {
  /** The number of connected clients. The other two fields are totals since startup. */
  readonly clients: number;
  readonly connections: number;
  readonly commands: number;
}

const noBackups: BackupStatistics = { lastSuccess: undefined, lastBytes: 0, errors: 0 };
const noDatagrams: UdpListenerStatistics = {
  datagrams: 0,
  points: 0,
  datagramsDropped: 0,
  pointsDropped: 0,
};
const udpTotals: Readonly<Record<keyof UdpListenerStatistics, string>> = {
  datagrams: "UDP datagrams received",
  points: "Points over UDP that were stored",
  datagramsDropped:
    "UDP datagrams dropped: the queue was full, a limit was hit, or the write failed",
  pointsDropped: "Points over UDP that were not stored, and lines that could not be parsed",
};

/** The gauges that only cluster nodes export. */
export const clusterGauges: Readonly<
  Record<string, { readonly help: string; readonly value: (view: ClusterView) => number }>
> = {
  cronosdb_cluster_leading: {
    help: "1 on the leader, else 0",
    value: ({ node, leader }) => (node === leader ? 1 : 0),
  },
  cronosdb_cluster_nodes: {
    help: "Nodes seen in the last few seconds",
    value: ({ nodes }) => nodes.filter(({ role }) => role !== "gone").length,
  },
  cronosdb_cluster_records_behind: {
    help: "Records by which this node lags behind other nodes",
    value: (view) => ownNode(view)?.recordsBehind ?? 0,
  },
  cronosdb_cluster_nodes_differing: {
    help: "Nodes whose rows differ from those of the others, or that have diverged from the log",
    value: ({ nodes, differing = [] }) => {
      const diverged = nodes.filter(({ role }) => role === "diverged").map(({ name }) => name);
      return new Set([...differing, ...diverged]).size;
    },
  },
  cronosdb_cluster_lag_seconds: {
    help: "How long this node has been lagging behind other nodes",
    value: (view) => (ownNode(view)?.lagMs ?? 0) / 1_000,
  },
};

function ownNode({ node, nodes }: ClusterView): NodeView | undefined {
  return nodes.find(({ name }) => name === node);
}

export class ServerMetrics implements EngineMetrics {
  readonly #registry = new Registry();
  // The engine's counters. They are plain numbers, since hot paths update them and scrapes are
  // rare.
  readonly #counts = new Map<EngineCounter, number>(counterNames.map((name) => [name, 0]));
  readonly #timings: Readonly<Record<EngineTiming, TimingHistogram>>;
  readonly #gauges: readonly (readonly [keyof EngineStats, Gauge])[];
  readonly #httpRequests: Counter<"method" | "path" | "status">;
  readonly #droppedSamples: Counter<"protocol" | "reason">;
  readonly #refusedSampleRequests: Counter<"protocol">;
  readonly #httpDurations: Histogram<"path">;
  #udp: () => UdpListenerStatistics = () => noDatagrams;
  #resp: () => RespStatistics = () => ({ clients: 0, connections: 0, commands: 0 });
  #validTo: () => number = () => Number.NaN;
  #backups: BackupStatistics = noBackups;
  #collectBackups = async (): Promise<BackupStatistics> => noBackups;
  readonly #commandDurations = commandDurationHistograms();
  /** The RESP totals that other processes have reported. */
  readonly #otherTotals = { connections: 0, commands: 0 };
  #collectOthers = async (): Promise<readonly ProcessFigures[]> => [];
  /** The other processes that answered the last scrape. */
  #others: readonly ProcessFigures[] = [];
  #onLogSync: ((durationMs: number) => void) | undefined;
  readonly #limitMetrics: LimitMetrics;
  readonly #shardMetrics = new ShardMetrics(this.#registry);
  readonly #memoryMetrics = new MemoryMetrics(this.#registry);
  #memory: (() => MemoryBudgetStatus) | undefined;
  #shards = async (): Promise<readonly ShardReport[]> => [];
  #limits: () => Promise<readonly LimitStatistics[]> = async () => [];
  #mongoClients: () => number = () => 0;
  readonly #grpcCalls: Counter<"method" | "code">;
  readonly #grpcDurations: Histogram<"method">;

  /**
   * Process metrics are optional, because their observers (such as for GC) cannot be removed again.
   */
  constructor({ observesProcess = true } = {}) {
    const registers = [this.#registry];
    this.#timings = timings();
    this.#counters("", engineCounters, (name) => this.countOf(name));
    this.#gauges = gaugeNames.map((name) => {
      return [name, new Gauge({ name: metricName(name), help: gauges[name], registers })] as const;
    });
    this.#droppedSamples = new Counter({
      name: "cronosdb_samples_dropped_total",
      help: "Samples of Prometheus and OTLP that were not stored, by protocol and reason",
      labelNames: ["protocol", "reason"],
      registers,
    });
    this.#refusedSampleRequests = new Counter({
      name: "cronosdb_sample_requests_refused_total",
      help: "Requests of Prometheus and OTLP that were refused as a whole, by protocol",
      labelNames: ["protocol"],
      registers,
    });
    this.#httpRequests = new Counter({
      name: "cronosdb_http_requests_total",
      help: "HTTP requests answered",
      labelNames: ["method", "path", "status"],
      registers,
    });
    this.#httpDurations = new Histogram({
      name: "cronosdb_http_request_duration_seconds",
      help: "Time from an HTTP request's arrival to its response",
      labelNames: ["path"],
      buckets: requestBounds,
      registers,
    });
    this.#grpcCalls = new Counter({
      name: "cronosdb_grpc_calls_total",
      help: "gRPC calls that ended",
      labelNames: ["method", "code"],
      registers,
    });
    this.#grpcDurations = new Histogram({
      name: "cronosdb_grpc_call_duration_seconds",
      help: "Duration of a gRPC call; for streams, their whole lifetime",
      labelNames: ["method"],
      buckets: requestBounds,
      registers,
    });
    this.#registerSources();
    this.#limitMetrics = new LimitMetrics(this.#registry);
    if (!observesProcess) return;
    collectDefaultMetrics({
      register: this.#registry,
      eventLoopMonitoringPrecision: eventLoopPrecisionMs,
    });
  }

  count(counter: EngineCounter, by = 1): void {
    this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + by);
  }

  countOf(counter: EngineCounter): number {
    return this.#counts.get(counter) ?? 0;
  }

  observe(timing: EngineTiming, durationMs: number, times = 1): void {
    this.#timings[timing].observe(durationMs, times);
    if (timing === "logSync") for (let n = 0; n < times; n++) this.#onLogSync?.(durationMs);
  }

  /** Sets a listener that receives the duration of each log sync. */
  onLogSync(listener: (durationMs: number) => void): void {
    this.#onLogSync = listener;
  }

  httpRequest({ method, path, status, durationMs }: FinishedRequestMetrics): void {
    this.#httpRequests.inc({ method, path, status });
    this.#httpDurations.observe({ path }, durationMs / 1_000);
  }

  samplesDropped({ protocol, reason, count }: DroppedSamples): void {
    if (reason === "request") this.#refusedSampleRequests.inc({ protocol }, count);
    else this.#droppedSamples.inc({ protocol, reason }, count);
  }

  grpcCall({ method, code, durationMs }: FinishedCallMetrics): void {
    this.#grpcCalls.inc({ method, code });
    this.#grpcDurations.observe({ method }, durationMs / 1_000);
  }

  /** Records the same latency for this many RESP commands. */
  recordRespLatency(durationMs: number, commands: number): void {
    this.#commandDurations.resp.observe(durationMs, commands);
  }

  /** Sets the source of the RESP metrics. */
  observeResp(observe: () => RespStatistics): void {
    this.#resp = observe;
  }

  /** Records the latency of a MongoDB command. */
  recordMongoLatency(durationMs: number): void {
    this.#commandDurations.mongo.observe(durationMs);
  }

  /** Sets the source of the number of MongoDB's clients. */
  observeMongo(countClients: () => number): void {
    this.#mongoClients = countClients;
  }

  /** Sets the source of the certificate's expiry time, in Unix ms. */
  observeCertificate(observe: () => number): void {
    this.#validTo = observe;
  }

  /** Adds the metrics of a node of a cluster. */
  observeCluster(observe: () => ClusterView): void {
    for (const [name, { help, value }] of Object.entries(clusterGauges)) {
      this.#gauge(name, help, () => value(observe()));
    }
  }

  /** Sets the source of the automatic backup metrics. */
  observeBackups(collect: () => Promise<BackupStatistics>): void {
    this.#collectBackups = collect;
  }

  /** Sets the source of the metrics of limits. */
  observeLimits(observe: () => Promise<readonly LimitStatistics[]>): void {
    this.#limits = observe;
  }

  observeMemory(observe: () => MemoryBudgetStatus): void {
    this.#memory = observe;
  }

  observeShards(observe: () => Promise<readonly ShardReport[]>): void {
    this.#shards = observe;
  }

  observeOtherProcesses(collect: () => Promise<readonly ProcessFigures[]>): void {
    this.#collectOthers = collect;
  }

  /** Adds the increases of another process, also if they arrive too late for their scrape. */
  addIncreases({ connections, commands, respDurations, mongoDurations }: ProcessFigures): void {
    this.#otherTotals.connections += connections;
    this.#otherTotals.commands += commands;
    this.#commandDurations.resp.add(respDurations);
    this.#commandDurations.mongo.add(mongoDurations);
  }

  /** Sets the source of the UDP metrics. */
  observeUdp(observe: () => UdpListenerStatistics): void {
    this.#udp = observe;
  }

  /** Updates the gauges from `source`, and returns all metrics as Prometheus text. */
  async text(source: StatsSource): Promise<{ contentType: string; text: string }> {
    const own = await source.stats();
    const [shards, others] = await Promise.all([this.#shards(), this.#collectOthers()]);
    const limits = await this.#limits();
    this.#others = others;
    this.#backups = await this.#collectBackups();
    // Alerts use this gauge for the whole database, so it is 1 if any shard is read-only.
    const isReadOnly = shards.some(({ figures }) => figures?.notWritable !== undefined);
    const stats = mergeGauges(isReadOnly ? { ...own, readOnly: 1 } : own, others);
    for (const [name, gauge] of this.#gauges) gauge.set(stats[name]);
    this.#limitMetrics.set(limits);
    this.#shardMetrics.set(shards);
    if (this.#memory !== undefined) this.#memoryMetrics.set(this.#memory());
    return { contentType: this.#registry.contentType, text: await this.describe() };
  }

  /** Returns all metrics as Prometheus text, with the gauge values of the last scrape. */
  async describe(): Promise<string> {
    const registered = await this.#registry.metrics();
    const timed = timingNames.map((name) => this.#timings[name].text());
    const commands = [this.#commandDurations.resp.text(), this.#commandDurations.mongo.text()];
    return [registered, ...commands, ...timed].join("\n");
  }

  /** Registers the metrics whose values are read from their sources at each scrape. */
  #registerSources(): void {
    this.#gauge(
      "cronosdb_tls_certificate_expiry_timestamp_seconds",
      "Unix time at which the certificate of tls-cert expires; NaN without TLS",
      () => this.#validTo() / 1_000,
    );
    this.#gauge("cronosdb_resp_clients", "RESP clients connected", () =>
      this.#others.reduce((sum, it) => sum + it.respClients, this.#resp().clients),
    );
    this.#gauge("cronosdb_mongo_clients", "Clients of MongoDB's protocol connected", () =>
      this.#others.reduce((sum, it) => sum + it.mongoClients, this.#mongoClients()),
    );
    const totals = { connections: "RESP connections accepted", commands: "RESP commands run" };
    this.#counters("resp_", totals, (name) => this.#resp()[name] + this.#otherTotals[name]);
    this.#counters("udp_", udpTotals, (name) => this.#udp()[name]);
    this.#gauge(
      "cronosdb_backup_last_success_timestamp_seconds",
      "Unix time of the newest backup in backup-dir; NaN if there is none",
      () => (this.#backups.lastSuccess ?? Number.NaN) / 1_000,
    );
    this.#gauge(
      "cronosdb_backup_last_bytes",
      "Size of the last automatic backup since the server started",
      () => this.#backups.lastBytes,
    );
    this.#gauge(
      "cronosdb_backup_unsent_age_seconds",
      "Age of the oldest write that is not in backup-url yet; NaN if this server sends nothing",
      () => (this.#backups.continuous?.unsentMs ?? Number.NaN) / 1_000,
    );
    const errors = "Backups to backup-dir or backup-url that failed";
    this.#counters("backup_", { errors }, () => {
      const { errors: count, continuous } = this.#backups;
      return count + (continuous?.errors ?? 0);
    });
  }

  #gauge(name: string, help: string, read: () => number): void {
    const registers = [this.#registry];
    const gauge: Gauge = new Gauge({ name, help, registers, collect: () => gauge.set(read()) });
  }

  #counters<Name extends string>(
    prefix: string,
    helps: Readonly<Record<Name, string>>,
    read: (name: Name) => number,
  ): void {
    for (const name of Object.keys(helps) as Name[]) {
      const counter: Counter = new Counter({
        name: `${metricName(prefix + name)}_total`,
        help: helps[name],
        registers: [this.#registry],
        collect: () => {
          counter.reset();
          counter.inc(read(name));
        },
      });
    }
  }
}

function timings(): Record<EngineTiming, TimingHistogram> {
  const entries = timingNames.map((name) => {
    return [name, new TimingHistogram(`${metricName(name)}_seconds`, engineTimings[name])] as const;
  });
  return Object.fromEntries(entries) as Record<EngineTiming, TimingHistogram>;
}

/** Converts a name such as fireLag to cronosdb_fire_lag. */
function metricName(name: string): string {
  return `cronosdb_${name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`;
}
