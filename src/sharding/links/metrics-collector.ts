/** Periodically collects each shard's metrics on the meta shard. */
import { getOrCreate } from "../../base/maps.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { engineCounters, engineTimings } from "../../engine/common/metrics.ts";
import type { EngineCounter, EngineMetrics, EngineTiming } from "../../engine/common/metrics.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { LocalShardServices } from "./local-shard.ts";

const REPORT_MS = 1_000;
const REPLY_MS_MAX = 1_000;
/** Release 0.2.0 expects only these in `counts`. */
const basicCounters = /^(?:events|scheduleRuns|documents|indexKeys)/;

interface MetricsBatch {
  readonly counts: ReadonlyMap<EngineCounter, number>;
  /**
   * A histogram of how late events fired after their due time: the number of events for each delay
   * in ms.
   */
  readonly lags: ReadonlyMap<number, number>;
  /** The remaining counters, and histograms like `lags`. Release 0.2.0 sends neither. */
  readonly otherCounts?: ReadonlyMap<EngineCounter, number>;
  readonly timings?: ReadonlyMap<EngineTiming, ReadonlyMap<number, number>>;
}

/**
 * Buffers the metrics until the meta shard collects them, in a process that does not serve metrics
 * itself.
 */
export class BufferedMetrics implements EngineMetrics {
  #counts = new Map<EngineCounter, number>();
  #timings = new Map<EngineTiming, Map<number, number>>();

  count(counter: EngineCounter, by = 1): void {
    add(this.#counts, counter, by);
  }

  observe(timing: EngineTiming, durationMs: number, times = 1): void {
    const histogram = getOrCreate(this.#timings, timing, () => new Map<number, number>());
    add(histogram, Number(durationMs.toPrecision(2)), times);
  }

  take(): MetricsBatch {
    const all = [...this.#counts];
    const timings = this.#timings;
    this.#counts = new Map();
    this.#timings = new Map();
    const lags = timings.get("fireLag") ?? new Map<number, number>();
    timings.delete("fireLag");
    const counts = new Map(all.filter(([name]) => basicCounters.test(name)));
    const otherCounts = new Map(all.filter(([name]) => !counts.has(name)));
    return { counts, lags, otherCounts, timings };
  }
}

interface Calls {
  /** Returns the metrics since the last report. Release 0.2.0 requires `published`. */
  report(): { readonly published: readonly []; readonly kept: MetricsBatch | undefined };
}

interface Dependencies extends Pick<LocalShardServices, "links" | "clock"> {
  readonly metrics: EngineMetrics;
  readonly onFireLag: (lagMs: number, count: number) => void;
}

export class MetricsCollector {
  readonly #deps: Dependencies;
  readonly #service: ShardRpcClient<Calls>;
  #timer: Timer | undefined;

  constructor(deps: Dependencies) {
    const { links, metrics } = (this.#deps = deps);
    if (links.own === META_SHARD) this.#collectLater();
    // The service keeps the name that it has in release 0.2.0.
    this.#service = links.offer<Calls>("topic loads", {
      report: () => ({
        published: [],
        kept: metrics instanceof BufferedMetrics ? metrics.take() : undefined,
      }),
    });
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
    const { metrics, onFireLag } = this.#deps;
    const { kept } = await this.#service.call(shard, "report");
    // A shard of a later release may send names that this one does not know.
    for (const [counter, by] of [...(kept?.counts ?? []), ...(kept?.otherCounts ?? [])]) {
      if (counter in engineCounters) metrics.count(counter, by);
    }
    for (const [timing, histogram] of kept?.timings ?? []) {
      if (timing in engineTimings)
        histogram.forEach((times, ms) => metrics.observe(timing, ms, times));
    }
    for (const [lagMs, count] of kept?.lags ?? []) {
      metrics.observe("fireLag", lagMs, count);
      onFireLag(lagMs, count);
    }
  }
}

function add<Name>(sums: Map<Name, number>, name: Name, by: number): void {
  sums.set(name, (sums.get(name) ?? 0) + by);
}
