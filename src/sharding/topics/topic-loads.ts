/** What a shard tells the meta shard now and then: which topics are busy, and its metrics. */
import type { Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import type { EngineCounter, EngineMetrics, EngineTiming } from "../../engine/common/metrics.ts";
import { within } from "../../ports/sleep.ts";
import type { TopicRate } from "./next-move.ts";
import { whyWhole } from "./topic-copies.ts";
import type { TopicParts } from "./topic-parts.ts";

const ANSWER_MS_MAX = 1_000;

interface Kept {
  readonly counts: ReadonlyMap<EngineCounter, number>;
  /** Events by how many ms late they were. */
  readonly lags: ReadonlyMap<number, number>;
}

/** For a shard whose process nobody asks for metrics: keeps those of events for the meta shard. */
export class KeptMetrics implements EngineMetrics {
  #counts = new Map<EngineCounter, number>();
  #lags = new Map<number, number>();

  count(counter: EngineCounter, by = 1): void {
    if (counter.startsWith("events")) add(this.#counts, counter, by);
  }

  observe(timing: EngineTiming, durationMs: number, times = 1): void {
    if (timing === "fireLag") add(this.#lags, Number(durationMs.toPrecision(2)), times);
  }

  take(): Kept {
    const kept = { counts: this.#counts, lags: this.#lags };
    [this.#counts, this.#lags] = [new Map(), new Map()];
    return kept;
  }
}

interface Published extends Omit<TopicRate, "rate"> {
  readonly events: number;
}

interface Calls {
  /** Since the last call. */
  report(): { readonly published: readonly Published[]; readonly kept: Kept | undefined };
}

export class TopicLoads {
  readonly #parts: TopicParts;
  readonly #service: Service<Calls>;
  #readAt: number;

  constructor(parts: TopicParts) {
    const { model, links, metrics } = parts;
    this.#parts = parts;
    this.#readAt = parts.clock.monotonic();
    let published = new Map<number, number>();
    model.onPublished = (topicId, events) => add(published, topicId, events);
    this.#service = links.offer<Calls>("topic loads", {
      report: () => {
        const report = {
          published: Array.from(published, ([topicId, events]) => {
            const topic = model.catalog.byId(topicId);
            // With partition keys, the checks of ids cost the meta shard what a division saves.
            const isDivisible = topic?.isKeyless === true && whyWhole(model, topic) === undefined;
            return { topicId, events, isDivisible };
          }),
          kept: metrics instanceof KeptMetrics ? metrics.take() : undefined,
        };
        published = new Map();
        return report;
      },
    });
  }

  /** On the meta shard: the rates since the last call. The shards' metrics are added to its own. */
  async read(): Promise<TopicRate[]> {
    const { clock, links } = this.#parts;
    const seconds = Math.max(1, clock.monotonic() - this.#readAt) / 1_000;
    this.#readAt = clock.monotonic();
    const reports = [META, ...links.others].map((shard) => {
      return within(clock, ANSWER_MS_MAX, this.#report(shard)).catch(() => undefined);
    });
    const rates = new Map<number, TopicRate>();
    for (const { events, ...topic } of (await Promise.all(reports)).flatMap((each) => each ?? [])) {
      const before = rates.get(topic.topicId)?.rate ?? 0;
      rates.set(topic.topicId, { ...topic, rate: before + events / seconds });
    }
    return [...rates.values()];
  }

  async #report(shard: number): Promise<readonly Published[]> {
    const { metrics, events } = this.#parts;
    const { published, kept } = await this.#service.call(shard, "report");
    for (const [counter, by] of kept?.counts ?? []) metrics.count(counter, by);
    for (const [lagMs, count] of kept?.lags ?? []) {
      metrics.observe("fireLag", lagMs, count);
      events.scope.parts.options.fireLag.add(lagMs, count);
    }
    return published;
  }
}

function add<Name>(sums: Map<Name, number>, name: Name, by: number): void {
  sums.set(name, (sums.get(name) ?? 0) + by);
}
