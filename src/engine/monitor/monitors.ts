/**
 * Owns the monitor's shared state and background work, and creates a Monitor per viewer
 * (monitor.ts).
 */
import type { Account, Users } from "../auth/users.ts";
import { BulkTaskRunner } from "./bulk-task-runner.ts";
import type { BulkTaskRunnerDependencies } from "./bulk-task-runner.ts";
import { Monitor } from "./monitor.ts";
import type { SharedMonitorState } from "./monitor.ts";
import { RateHistory } from "./rate-history.ts";
import type { RateHistoryDependencies } from "./rate-history.ts";
import { LocalTopicReads } from "./topic-reads.ts";
import type { RemoteMonitorCalls, TopicReads } from "./topic-reads.ts";
import { MonitorViewer } from "./viewer.ts";

export interface MonitorServiceDependencies
  extends BulkTaskRunnerDependencies, RateHistoryDependencies {
  readonly users: Users;
  /** Returns a namespace's id, or throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export class MonitorService {
  /** Reads the topics of the local shard. */
  readonly local: LocalTopicReads;
  readonly #parts: MonitorServiceDependencies;
  readonly #shared: SharedMonitorState;
  #sharded: (TopicReads & RemoteMonitorCalls) | undefined;

  constructor(parts: MonitorServiceDependencies) {
    const tasks = new BulkTaskRunner({ ...parts, awayStep: (task) => this.#sharded?.step(task) });
    const rates = new RateHistory({ ...parts, awayPoints: (time) => this.#sharded?.points(time) });
    this.local = new LocalTopicReads(parts, rates);
    parts.shard.attach(tasks);
    this.#parts = parts;
    this.#shared = { ...parts, tasks, rates, reads: () => this.#sharded ?? this.local };
  }

  /** Routes all further reads through `reads`, because topics may now be on other shards. */
  useShardedReads(reads: TopicReads & RemoteMonitorCalls): void {
    this.#sharded = reads;
  }

  /** Starts the bulk tasks, which run only on the leader. */
  start(): void {
    this.#shared.tasks.start();
  }

  /** Starts recording topic and group statistics at this interval. 0 stops the recording. */
  recordRates(intervalMs: number): void {
    this.#shared.rates.record(intervalMs);
  }

  /** Returns a monitor for a namespace, restricted to the account's permissions. */
  of(namespace: string, account?: Account): Monitor {
    const namespaceId = (): number => this.#parts.namespaceId(namespace);
    const { model } = this.#parts;
    return new Monitor(this.#shared, new MonitorViewer({ model, namespace, namespaceId, account }));
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared.tasks.close(), this.#shared.rates.close()]);
  }
}
