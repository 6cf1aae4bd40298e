/**
 * Owns the monitor's shared state and background work, and creates a Monitor per viewer
 * (monitor.ts).
 */
import type { Account, Users } from "../auth/users.ts";
import { BulkTaskRunner } from "./bulk-task-runner.ts";
import type { BulkTaskRunnerParts } from "./bulk-task-runner.ts";
import { Monitor } from "./monitor.ts";
import type { SharedMonitor } from "./monitor.ts";
import { RateHistory } from "./rate-history.ts";
import type { RateHistoryParts } from "./rate-history.ts";
import { OwnReads } from "./topic-reads.ts";
import type { AwayReads, TopicReads } from "./topic-reads.ts";
import { Viewer } from "./viewer.ts";

export interface MonitorsParts extends BulkTaskRunnerParts, RateHistoryParts {
  readonly users: Users;
  /** Returns a namespace's id, or throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export class Monitors {
  /** Reads the topics of the local shard. */
  readonly own: OwnReads;
  readonly #parts: MonitorsParts;
  readonly #shared: SharedMonitor;
  #spread: (TopicReads & AwayReads) | undefined;

  constructor(parts: MonitorsParts) {
    const tasks = new BulkTaskRunner({ ...parts, awayStep: (task) => this.#spread?.step(task) });
    const rates = new RateHistory({ ...parts, awayPoints: (time) => this.#spread?.points(time) });
    this.own = new OwnReads(parts, rates);
    parts.shard.attach(tasks);
    this.#parts = parts;
    this.#shared = { ...parts, tasks, rates, reads: () => this.#spread ?? this.own };
  }

  /** Routes all further reads through `reads`, because topics may now be on other shards. */
  spreadOver(reads: TopicReads & AwayReads): void {
    this.#spread = reads;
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
    return new Monitor(this.#shared, new Viewer({ model, namespace, namespaceId, account }));
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared.tasks.close(), this.#shared.rates.close()]);
  }
}
