/** What the process of another shard contributes to a scrape of /metrics. */
import type { EngineStats } from "../../engine/common/metrics.ts";
import type { ClientRegistry } from "../../protocols/clients.ts";
import { TimingHistogram } from "./timing-histogram.ts";
import type { TimingSamples } from "./timing-histogram.ts";

const sum = (a: number, b: number): number => a + b;

/** The engine's other gauges already cover the database, or are positions in one log. */
const mergers = {
  documentWatches: sum,
  logBytes: sum,
  logSegments: sum,
  memtableBytes: sum,
  transactionsOpen: sum,
  transactionAgeMsMax: Math.max,
  snapshotAgeMsMax: Math.max,
  snapshotPinnedBytes: sum,
  storeBytesOnDisk: sum,
  storeBytesUsed: sum,
  storeRows: sum,
  clockBehindMs: Math.max,
} satisfies Partial<Record<keyof EngineStats, typeof sum>>;

type ShardGauges = Pick<EngineStats, keyof typeof mergers>;

export interface ProcessFigures {
  readonly gauges: ShardGauges;
  readonly respClients: number;
  readonly mongoClients: number;
  /** The remaining fields are increases, so that the totals do not fall when a process restarts. */
  readonly connections: number;
  readonly commands: number;
  readonly respDurations: TimingSamples;
  readonly mongoDurations: TimingSamples;
}

export function mergeGauges(own: EngineStats, others: readonly ProcessFigures[]): EngineStats {
  const merged = { ...own };
  for (const name of Object.keys(mergers) as (keyof ShardGauges)[]) {
    for (const { gauges } of others) merged[name] = mergers[name](merged[name], gauges[name]);
  }
  return merged;
}

export function commandDurationHistograms(): Record<"resp" | "mongo", TimingHistogram> {
  return {
    resp: new TimingHistogram(
      "cronosdb_resp_command_duration_seconds",
      "Time from a RESP command's arrival to its reply, excluding time spent blocked",
    ),
    mongo: new TimingHistogram(
      "cronosdb_mongo_command_duration_seconds",
      "Time from a MongoDB command's arrival to its reply, excluding waits for changes",
    ),
  };
}

export class ProcessFigureRecorder {
  readonly #clients: ClientRegistry;
  readonly #durations = commandDurationHistograms();
  readonly #taken = { connections: 0, commands: 0 };

  constructor(clients: ClientRegistry) {
    this.#clients = clients;
  }

  recordRespLatency(durationMs: number, commands: number): void {
    this.#durations.resp.observe(durationMs, commands);
  }

  recordMongoLatency(durationMs: number): void {
    this.#durations.mongo.observe(durationMs);
  }

  take(gauges: ShardGauges): ProcessFigures {
    return {
      gauges,
      respClients: this.#clients.countOf("resp"),
      mongoClients: this.#clients.countOf("mongo"),
      connections: this.#takeIncrease("connections"),
      commands: this.#takeIncrease("commands"),
      respDurations: this.#durations.resp.take(),
      mongoDurations: this.#durations.mongo.take(),
    };
  }

  #takeIncrease(name: "connections" | "commands"): number {
    const [before, now] = [this.#taken[name], this.#clients.counts[name]];
    this.#taken[name] = now;
    // CONFIG RESETSTAT sets the counters to 0.
    return now < before ? now : now - before;
  }
}
