/** Periodically collects each shard's metrics on the meta shard. */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { EngineCounter, EngineMetrics, EngineTiming } from "../../engine/common/metrics.ts";
import type { Timer } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { LocalShardServices } from "./local-shard.ts";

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
    for (const [counter, by] of kept?.counts ?? []) metrics.count(counter, by);
    for (const [lagMs, count] of kept?.lags ?? []) {
      metrics.observe("fireLag", lagMs, count);
      onFireLag(lagMs, count);
    }
  }
}

function add<Name>(sums: Map<Name, number>, name: Name, by: number): void {
  sums.set(name, (sums.get(name) ?? 0) + by);
}
