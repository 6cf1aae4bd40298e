/** Periodically collects each shard's publish counts and metrics on the meta shard. */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { EngineCounter, EngineMetrics, EngineTiming } from "../../engine/common/metrics.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { topicIndivisibleReason } from "./topic-copier.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";

const REPORT_MS = 1_000;
const REPLY_MS_MAX = 1_000;
const bufferedCounters = /^(?:events|scheduleRuns|documents|indexKeys)/;

interface MetricsBatch {
  readonly counts: ReadonlyMap<EngineCounter, number>;
  /**
   * A histogram of how late events fired after their due time: the number of events for each delay
   * in ms.
   */
  readonly lags: ReadonlyMap<number, number>;
}

/**
 * Buffers some metrics until the meta shard collects them, in a process that does not serve metrics
 * itself.
 */
export class BufferedMetrics implements EngineMetrics {
  #counts = new Map<EngineCounter, number>();
  #lags = new Map<number, number>();

  count(counter: EngineCounter, by = 1): void {
    if (bufferedCounters.test(counter)) add(this.#counts, counter, by);
  }

  observe(timing: EngineTiming, durationMs: number, times = 1): void {
    if (timing === "fireLag") add(this.#lags, Number(durationMs.toPrecision(2)), times);
  }

  take(): MetricsBatch {
    const kept = { counts: this.#counts, lags: this.#lags };
    this.#counts = new Map();
    this.#lags = new Map();
    return kept;
  }
}

export interface TopicPublishCount {
  readonly topicId: number;
  readonly events: number;
  readonly isDivisible: boolean;
}

interface Calls {
  /** Returns the publish counts and metrics since the last report. */
  report(): {
    readonly published: readonly TopicPublishCount[];
    readonly kept: MetricsBatch | undefined;
  };
}

export class TopicLoadCollector {
  readonly #deps: TopicRoutingDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /** The publish counts that all shards have reported since the last take(), by topic id. */
  readonly #published = new Map<number, TopicPublishCount>();
  #timer: Timer | undefined;

  constructor(deps: TopicRoutingDependencies) {
    const { model, links, metrics } = deps;
    this.#deps = deps;
    if (links.own === META_SHARD) this.#collectLater();
    let published = new Map<number, number>();
    model.onPublished = (topicId, events) => add(published, topicId, events);
    this.#service = links.offer<Calls>("topic loads", {
      report: () => {
        const report = {
          published: Array.from(published, ([topicId, events]) => {
            const topic = model.catalog.byId(topicId);
            // Do not divide a topic with partition keys: checking for duplicate ids would cost the
            // meta shard as much as dividing saves.
            const isDivisible =
              topic?.isKeyless === true && topicIndivisibleReason(deps, topic) === undefined;
            return { topicId, events, isDivisible };
          }),
          kept: metrics instanceof BufferedMetrics ? metrics.take() : undefined,
        };
        published = new Map();
        return report;
      },
    });
  }

  /**
   * Returns and resets the publish counts of the topics that have received events since the last
   * call. Runs on the meta shard.
   */
  take(): TopicPublishCount[] {
    const published = [...this.#published.values()];
    this.#published.clear();
    return published;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #collectLater(): void {
    const { clock, links } = this.#deps;
    const collect = async (): Promise<void> => {
      const reports = [META_SHARD, ...links.others].map((shard) => this.#collect(shard));
      await awaitWithTimeout(clock, REPLY_MS_MAX, Promise.allSettled(reports));
      if (!links.isClosed) this.#collectLater();
    };
    this.#timer = clock.after(REPORT_MS, () => void collect());
  }

  /** Fetches a shard's report, and adds its metrics to the meta shard's metrics. */
  async #collect(shard: number): Promise<void> {
    const { metrics, events } = this.#deps;
    const { published, kept } = await this.#service.call(shard, "report");
    for (const [counter, by] of kept?.counts ?? []) metrics.count(counter, by);
    for (const [lagMs, count] of kept?.lags ?? []) {
      metrics.observe("fireLag", lagMs, count);
      events.scope.parts.options.fireLag.add(lagMs, count);
    }
    for (const each of published) {
      const before = this.#published.get(each.topicId)?.events ?? 0;
      this.#published.set(each.topicId, { ...each, events: before + each.events });
    }
  }
}

function add<Name>(sums: Map<Name, number>, name: Name, by: number): void {
  sums.set(name, (sums.get(name) ?? 0) + by);
}
