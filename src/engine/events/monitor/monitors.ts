/** The part of a database that operators look through: see monitor.ts. */
import type { Account, Users } from "../../auth/users.ts";
import { TallyReader } from "./budget.ts";
import { Jobs } from "./jobs.ts";
import type { JobsParts } from "./jobs.ts";
import { Monitor } from "./monitor.ts";
import type { SharedMonitor } from "./monitor.ts";
import { RateHistory } from "./rate-history.ts";
import type { RateHistoryParts } from "./rate-history.ts";
import { TimelineReader } from "./timelines.ts";
import { Viewer } from "./viewer.ts";

export interface MonitorsParts extends JobsParts, RateHistoryParts {
  readonly users: Users;
  /** Throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export class Monitors {
  readonly #parts: MonitorsParts;
  readonly #shared: SharedMonitor;

  constructor(parts: MonitorsParts) {
    const { shard } = parts;
    const tallies = new TallyReader(parts);
    const timelines = new TimelineReader(parts, tallies);
    const jobs = new Jobs(parts);
    shard.attach(timelines);
    shard.attach(jobs);
    this.#parts = parts;
    this.#shared = { ...parts, tallies, timelines, jobs, rates: new RateHistory(parts) };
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
