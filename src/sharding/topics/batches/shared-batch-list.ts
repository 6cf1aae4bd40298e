/**
 * Knows in each process which namespaces still have batches of release 0.2.0, in the shared table
 * on the meta shard. The others never need that shard for their batches.
 *
 * The meta shard reports the list only when all nodes are upgraded, and accepts no shared batch
 * from then on. So the list only shrinks, and an outdated copy is safe.
 */
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { namespacesWithSharedBatches } from "../../../models/events/results/batch-rows.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";

/** How often the use of a listed namespace checks whether its shared batches have expired. */
const REFRESH_MS = 10_000;

interface Calls {
  namespaces(): readonly number[] | undefined;
}

export class SharedBatchList {
  readonly #deps: TopicRoutingDependencies;
  readonly #service: ShardRpcClient<Calls>;
  #namespaces: ReadonlySet<number> | undefined;
  #askedAt = -Infinity;

  constructor(deps: TopicRoutingDependencies) {
    const { links, shard } = (this.#deps = deps);
    this.#service = links.offer<Calls>("shared batches", {
      namespaces: () => {
        if (!links.supports("homeBatches")) return undefined;
        // Both a start and an expiry that are not durable yet can still be undone.
        return [shard.tip, shard.durable].flatMap(namespacesWithSharedBatches);
      },
    });
    links.onUp((other) => void (other === META_SHARD && this.#refresh().catch(() => {})));
  }

  mayInclude(namespaceId: number): boolean {
    if (this.#known()?.has(namespaceId) === false) return false;
    if (this.#deps.clock.monotonic() >= this.#askedAt + REFRESH_MS) this.#refresh().catch(() => {});
    return true;
  }

  /** Returns whether new batches still go to the shared table. */
  async isGrowing(): Promise<boolean> {
    if (this.#known() !== undefined) return false;
    await this.#deps.links.whenUp(META_SHARD);
    await this.#refresh();
    return this.#namespaces === undefined;
  }

  #known(): ReadonlySet<number> | undefined {
    if (!this.#deps.links.supports("homeBatches")) this.#namespaces = undefined;
    return this.#namespaces;
  }

  async #refresh(): Promise<void> {
    const { links, clock } = this.#deps;
    this.#askedAt = clock.monotonic();
    const isUpgraded = links.shardSupports(META_SHARD, "homeBatches");
    const ids = isUpgraded ? await this.#service.call(META_SHARD, "namespaces") : undefined;
    this.#namespaces = ids && new Set(ids);
  }
}
