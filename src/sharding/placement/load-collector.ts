/** Counts the use of topics and buckets in every process, and sums it up on the meta shard. */
import { getOrCreate } from "../../base/maps.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { ItemKind, ItemUsage } from "./placed-model.ts";

/** The maximum number of items of a kind that a process tracks between two collections. */
const COUNTED_MAX = 10_000;

type Usages = Record<ItemKind, Map<number, ItemUsage>>;

export class LoadCollector {
  /** Each model adds here what only an item's own shard knows, before the counts are sent. */
  readonly beforeReport: (() => void)[] = [];
  /** The same for work in slices. It runs first, because further items are counted meanwhile. */
  readonly slicedBeforeReport: (() => Promise<void>)[] = [];
  readonly #service: ShardRpcClient<{ take(): Usages }>;
  #usages = noUsages();

  constructor(links: ShardLinkManager) {
    this.#service = links.offer<{ take(): Usages }>("loads", {
      take: async () => {
        for (const complete of this.slicedBeforeReport) await complete();
        for (const complete of this.beforeReport) complete();
        const usages = this.#usages;
        this.#usages = noUsages();
        return usages;
      },
    });
  }

  /** Returns the record in which this process counts the use of a topic or bucket, by its id. */
  of(kind: ItemKind, id: number): ItemUsage {
    const all = this.#usages[kind];
    return all.size < COUNTED_MAX || all.has(id) ? getOrCreate(all, id, unused) : unused();
  }

  counted(kind: ItemKind): ReadonlyMap<number, ItemUsage> {
    return this.#usages[kind];
  }

  /** Returns and resets the counts of these shards. Rejects if one of them is down. */
  async collect(shards: readonly number[]): Promise<Usages> {
    const sums = noUsages();
    const reports = await Promise.all(shards.map((shard) => this.#service.call(shard, "take")));
    for (const kind of ["topic", "bucket"] as const) {
      for (const [id, usage] of reports.flatMap((report) => [...report[kind]])) {
        const sum = getOrCreate(sums[kind], id, unused);
        sum.operations += usage.operations;
        sum.isTransacted ||= usage.isTransacted;
        sum.isIndivisible ||= usage.isIndivisible;
        sum.isLarge ||= usage.isLarge;
      }
    }
    return sums;
  }
}

function unused(): ItemUsage {
  return { operations: 0, isTransacted: false, isIndivisible: false, isLarge: false };
}

function noUsages(): Usages {
  return { topic: new Map(), bucket: new Map() };
}
