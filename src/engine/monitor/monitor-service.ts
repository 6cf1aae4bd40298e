/**
 * Owns the monitor's shared state and background work, and creates a MonitoringSession per viewer
 * (monitoring-session.ts).
 */
import type { Account, UserStore } from "../auth/user-store.ts";
import type { NamespaceWaits } from "../common/namespace-waits.ts";
import { BulkTaskRunner } from "./bulk-task-runner.ts";
import type { BulkTaskRunnerDependencies } from "./bulk-task-runner.ts";
import { MonitoringSession } from "./monitoring-session.ts";
import type { SharedMonitorState } from "./monitoring-session.ts";
import { EventRateRecorder } from "./event-rate-recorder.ts";
import type { EventRateRecorderDependencies } from "./event-rate-recorder.ts";
import { LocalTopicMonitoringReader } from "./topic-monitoring-reader.ts";
import type { RemoteMonitorCalls, TopicMonitoringReader } from "./topic-monitoring-reader.ts";
import { MonitorAccessFilter } from "./access-filter.ts";

export interface MonitorServiceDependencies
  extends BulkTaskRunnerDependencies, EventRateRecorderDependencies {
  readonly users: UserStore;
  readonly namespaceWaits: NamespaceWaits;
  /** Returns a namespace's id, or throws NOT_FOUND. */
  readonly namespaceId: (name: string) => number;
}

export class MonitorService {
  /** Reads the topics of the local shard. */
  readonly local: LocalTopicMonitoringReader;
  readonly #deps: MonitorServiceDependencies;
  readonly #shared: SharedMonitorState;
  #sharded: (TopicMonitoringReader & RemoteMonitorCalls) | undefined;

  constructor(deps: MonitorServiceDependencies) {
    const tasks = new BulkTaskRunner({ ...deps, awayStep: (task) => this.#sharded?.step(task) });
    const rates = new EventRateRecorder({
      ...deps,
      awayPoints: (time) => this.#sharded?.points(time),
    });
    this.local = new LocalTopicMonitoringReader(deps, rates);
    deps.shard.attach(tasks);
    this.#deps = deps;
    this.#shared = { ...deps, tasks, rates, reads: () => this.#sharded ?? this.local };
  }

  /** Routes all further reads through `reads`, because topics may now be on other shards. */
  useShardedReads(reads: TopicMonitoringReader & RemoteMonitorCalls): void {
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
  of(namespace: string, account?: Account): MonitoringSession {
    const namespaceId = (): number => this.#deps.namespaceId(namespace);
    const { model } = this.#deps;
    return new MonitoringSession(
      this.#shared,
      new MonitorAccessFilter({ model, namespace, namespaceId, account }),
    );
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared.tasks.close(), this.#shared.rates.close()]);
  }
}
