/** The part of a database that operators look through: see monitor.ts. */
import type { Account, Users } from "../auth/users.ts";
import { Jobs } from "./jobs.ts";
import type { JobsParts } from "./jobs.ts";
import { Monitor } from "./monitor.ts";
import type { SharedMonitor } from "./monitor.ts";
import { RateHistory } from "./rate-history.ts";
import type { RateHistoryParts } from "./rate-history.ts";
import { OwnReads } from "./topic-reads.ts";
import type { AwayReads, TopicReads } from "./topic-reads.ts";
import { Viewer } from "./viewer.ts";

export interface MonitorsParts extends JobsParts, RateHistoryParts {
  readonly users: Users;
  /** Throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export class Monitors {
  /** Of the topics of this shard. */
  readonly own: OwnReads;
  readonly #parts: MonitorsParts;
  readonly #shared: SharedMonitor;
  #spread: (TopicReads & AwayReads) | undefined;

  constructor(parts: MonitorsParts) {
    const jobs = new Jobs({ ...parts, awayStep: (job) => this.#spread?.step(job) });
    const rates = new RateHistory({ ...parts, awayPoints: (time) => this.#spread?.points(time) });
    this.own = new OwnReads(parts, rates);
    parts.shard.attach(jobs);
    this.#parts = parts;
    this.#shared = { ...parts, jobs, rates, reads: () => this.#spread ?? this.own };
  }

  /** Topics may be on other shards from now on. */
  spreadOver(reads: TopicReads & AwayReads): void {
    this.#spread = reads;
  }

  /** Begins the work that only a leader does. */
  start(): void {
    this.#shared.jobs.start();
  }

  /** From now on the figures of topics and groups are written at this interval. */
  recordRates(intervalMs: number): void {
    this.#shared.rates.record(intervalMs);
  }

  /** For the events of a namespace, as far as the account may see them. */
  of(namespace: string, account?: Account): Monitor {
    const namespaceId = (): number => this.#parts.namespaceId(namespace);
    const { model } = this.#parts;
    return new Monitor(this.#shared, new Viewer({ model, namespace, namespaceId, account }));
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared.jobs.close(), this.#shared.rates.close()]);
  }
}
