/**
 * Delivers the meta shard's changes of catalogs to the other shards, and decides how long a shard
 * may use its copies after it has lost its link to the meta shard.
 *
 * Such a shard cannot tell a restart of the meta shard from a network partition, during which its
 * buckets and topics could be dropped. So it holds a lease. The meta shard acknowledges a change
 * that concerns a shard only when that shard has received it, or its lease has expired.
 */
import { SHARD_RESTART_WAIT_MS_MAX } from "../../cluster/shard-link-manager.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { awaitWithTimeout, sleep } from "../../ports/sleep.ts";
import type { Shard } from "../../shard/shard.ts";
import { CatalogCopy } from "./catalog-copy.ts";
import type { Catalog, ChangeAudience } from "./catalog-copy.ts";

export const CATALOG_LEASE_MS = SHARD_RESTART_WAIT_MS_MAX;
/** The holder's lease ends earlier by this much, because clocks run at different rates. */
const MARGIN_MS = 200;
const RENEW_MS = 1_000;
const POLL_MS = 50;
/** How long the meta shard waits for a process to confirm a change. All its writes wait meanwhile. */
const CONFIRM_MS_MAX = 10_000;
/**
 * How long a change waits for a shard that it does not concern. The wait lets clients use a new
 * name on any connection immediately.
 */
export const UNCONCERNED_WAIT_MS_MAX = 1_000;

export interface CatalogFeedDependencies {
  readonly links: ShardLinkManager;
  readonly clock: Clock;
  readonly shard: Pick<Shard, "isCurrent">;
}

interface Calls {
  renew(): boolean;
  confirm(): void;
}

export class CatalogFeed {
  /** Whether this is the meta shard, which has the original of every catalog. */
  readonly isSource: boolean;
  readonly #deps: CatalogFeedDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /** The previous process of the meta shard may have granted leases until this time. */
  readonly #startedAt: number;
  readonly #grantedAt = new Map<number, number>();
  /** The shards with an overdue confirmation. Only changes that concern them wait for them. */
  readonly #lagging = new Set<number>();
  #leasedUntil = -Infinity;
  #renewal: Timer | undefined;

  constructor(deps: CatalogFeedDependencies) {
    const { links, clock, shard } = (this.#deps = deps);
    this.isSource = links.own === META_SHARD;
    this.#startedAt = clock.monotonic();
    this.#service = links.offer<Calls>("catalog feed", {
      renew: (from) => {
        this.#grantedAt.set(from, clock.monotonic());
        // A leader of release 0.2.0 would not respect the lease.
        return shard.isCurrent && links.supports("directCalls");
      },
      confirm: () => {},
    });
    links.onDown((other) => void (other === META_SHARD && this.#renewal?.cancel()));
    links.onUp((other) => {
      if (other !== META_SHARD) return;
      this.endLease();
      if (links.shardSupports(other, "directCalls")) void this.#renew();
    });
  }

  /** Whether this shard has no link to the meta shard, but may still use its copies. */
  get isOnLease(): boolean {
    const { links, clock } = this.#deps;
    return links.linkToken(META_SHARD) === undefined && clock.monotonic() < this.#leasedUntil;
  }

  endLease(): void {
    this.#leasedUntil = -Infinity;
  }

  /** Starts to copy a catalog. All catalogs must be added before the first link opens. */
  add<Messages>(catalog: Catalog<Messages>): CatalogCopy<Messages> {
    return new CatalogCopy(catalog, this, this.#deps.links);
  }

  /** Resolves when a change may be acknowledged, given each linked shard's pending reply. */
  async confirmed(
    replies: ReadonlyMap<number, Promise<void>>,
    { concerned, holders }: ChangeAudience,
  ): Promise<void> {
    const missing = new Set(holders);
    const deliveries = Array.from(replies, async ([shard, reply]) => {
      const confirmation = this.#isConfirmed(shard, reply);
      if (concerned?.has(shard) === false) await this.#waitBriefly(shard, confirmation);
      else if (await confirmation) missing.delete(shard);
    });
    await Promise.all(deliveries);
    await this.reach(missing);
  }

  /** Resolves when each of the shards has all changes that were sent so far, or has no lease. */
  async reach(holders: Iterable<number>): Promise<void> {
    const { links, clock } = this.#deps;
    for (const holder of holders) {
      const expiry = (this.#grantedAt.get(holder) ?? this.#startedAt) + CATALOG_LEASE_MS;
      while (clock.monotonic() < expiry && !links.isClosed) {
        if (!links.shardSupports(holder, "directCalls")) break;
        if (await this.#isConfirmed(holder, this.#service.call(holder, "confirm"))) break;
        await sleep(clock, POLL_MS);
      }
    }
  }

  async #waitBriefly(shard: number, confirmation: Promise<boolean>): Promise<void> {
    if (this.#lagging.has(shard)) return;
    const reply = await awaitWithTimeout(this.#deps.clock, UNCONCERNED_WAIT_MS_MAX, confirmation);
    if (reply !== undefined) return;
    this.#lagging.add(shard);
    void confirmation.then(() => this.#lagging.delete(shard));
  }

  async #isConfirmed(shard: number, reply: Promise<void>): Promise<boolean> {
    const { links, clock } = this.#deps;
    const timer = clock.after(CONFIRM_MS_MAX, () => links.drop(shard));
    const [{ status }] = await Promise.allSettled([reply]);
    timer.cancel();
    return status === "fulfilled";
  }

  async #renew(): Promise<void> {
    const { links, clock } = this.#deps;
    const link = links.linkToken(META_SHARD);
    const askedAt = clock.monotonic();
    const isGranted = await this.#service.call(META_SHARD, "renew").catch(() => false);
    if (link === undefined || links.linkToken(META_SHARD) !== link) return;
    const isHandingOver = links.whenUp(META_SHARD) !== undefined;
    if (isGranted && !isHandingOver) this.#leasedUntil = askedAt + CATALOG_LEASE_MS - MARGIN_MS;
    this.#renewal = clock.after(RENEW_MS, () => void this.#renew());
  }
}
