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
import { sleep } from "../../ports/sleep.ts";
import type { Shard } from "../../shard/shard.ts";
import { CatalogCopy } from "./catalog-copy.ts";
import type { Catalog, ChangeAudience } from "./catalog-copy.ts";
import { PendingReplies } from "./pending-replies.ts";

export const CATALOG_LEASE_MS = SHARD_RESTART_WAIT_MS_MAX;
/** The holder's lease ends earlier by this much, because clocks run at different rates. */
const MARGIN_MS = 200;
const RENEW_MS = 1_000;
const POLL_MS = 50;
/** How long the meta shard waits for a process to confirm a change. */
const CONFIRM_MS_MAX = 10_000;
/**
 * How long a change waits for a shard that it does not concern. The wait lets clients use a new
 * name on any connection immediately.
 */
export const UNCONCERNED_WAIT_MS_MAX = 1_000;
/** How long a change's log record, and so every later write, waits for a silent shard. */
export const RECORD_WAIT_MS_MAX = 250;

type SendChange = () => Promise<void>;

interface PendingChange {
  /** Whether the author of the change waits for `confirmed`, so that its record need not. */
  isAwaited: boolean;
  readonly confirmed: Promise<void>[];
}

export interface CatalogFeedDependencies {
  readonly links: ShardLinkManager;
  readonly clock: Clock;
  readonly shard: Pick<Shard, "isCurrent" | "tipDurable">;
}

interface Calls {
  renew(): boolean;
  confirm(): void;
}

export class CatalogFeed {
  /** Grows with every change of this process's copies. */
  version = 0;
  /** Whether this is the meta shard, which has the original of every catalog. */
  readonly isSource: boolean;
  readonly #deps: CatalogFeedDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /** The previous process of the meta shard may have granted leases until this time. */
  readonly #startedAt: number;
  readonly #grantedAt = new Map<number, number>();
  readonly #replies: PendingReplies;
  /** The change that the latest operation has made. */
  #latest: PendingChange | undefined;
  #sending: PendingChange | undefined;
  #leasedUntil = -Infinity;
  #renewal: Timer | undefined;

  constructor(deps: CatalogFeedDependencies) {
    const { links, clock, shard } = (this.#deps = deps);
    this.isSource = links.own === META_SHARD;
    this.#startedAt = clock.monotonic();
    this.#replies = new PendingReplies(clock);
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

  /** Returns whether the meta shard is restarting or frozen, and the copies may be used meanwhile. */
  async isSourceAbsent(): Promise<boolean> {
    if (this.isSource) return false;
    if (!this.#replies.has(META_SHARD))
      void this.#replies.add(META_SHARD, this.#service.call(META_SHARD, "confirm"));
    if (await this.#replies.arriveWithin(META_SHARD, UNCONCERNED_WAIT_MS_MAX)) return false;
    return this.isOnLease || this.#replies.has(META_SHARD);
  }

  /**
   * Returns a linked shard that does not reply in time, if there is one. Like a change, this waits
   * once for a frozen shard, and closes its link if it stays silent.
   */
  async findSilentShard(): Promise<number | undefined> {
    const checks = this.#deps.links.others.map(async (shard) => {
      if (!this.#replies.has(shard))
        void this.#isConfirmed(shard, this.#service.call(shard, "confirm"));
      const hasReplied = await this.#replies.arriveWithin(shard, UNCONCERNED_WAIT_MS_MAX);
      return hasReplied || !this.#replies.has(shard) ? [] : [shard];
    });
    return (await Promise.all(checks)).flat()[0];
  }

  /** Resolves when every shard has replied or lost its link. */
  async whenNoneSilent(): Promise<void> {
    while ((await this.findSilentShard()) !== undefined) await sleep(this.#deps.clock, POLL_MS);
  }

  endLease(): void {
    this.#leasedUntil = -Infinity;
  }

  /** Starts to copy a catalog. All catalogs must be added before the first link opens. */
  add<Messages>(catalog: Catalog<Messages>): CatalogCopy<Messages> {
    return new CatalogCopy(catalog, this, this.#deps.links);
  }

  /**
   * Is called for every operation, with the function that publishes its changes, if it has any.
   * Returns what its log record must wait for. See CrossShardHooks.copying().
   */
  copying(send: SendChange | undefined): SendChange | undefined {
    this.#latest = undefined;
    if (send === undefined || !this.isSource) return send;
    const change: PendingChange = (this.#latest = { isAwaited: false, confirmed: [] });
    return () => {
      this.#sending = change;
      try {
        return send();
      } finally {
        this.#sending = undefined;
      }
    };
  }

  /** Implements CrossShardHooks.takeConfirmation(). */
  takeConfirmation(): Promise<void> | undefined {
    const change = this.#latest;
    if (change === undefined) return undefined;
    change.isAwaited = true;
    const confirmed = async () => void (await Promise.all(change.confirmed));
    return this.#deps.shard.tipDurable().then(confirmed, confirmed);
  }

  /** Resolves when a change's record may be acknowledged, given each linked shard's pending reply. */
  async confirmed(
    replies: ReadonlyMap<number, Promise<void>>,
    audience: ChangeAudience,
  ): Promise<void> {
    const confirmed = this.#allConfirmed(replies, audience);
    if (this.#sending?.isAwaited !== true) return confirmed;
    this.#sending.confirmed.push(confirmed);
    const wait = (shard: number) => this.#replies.arriveWithin(shard, RECORD_WAIT_MS_MAX);
    await Promise.all(Array.from(replies.keys(), wait));
  }

  async #allConfirmed(
    replies: ReadonlyMap<number, Promise<void>>,
    { concerned, holders }: ChangeAudience,
  ): Promise<void> {
    const missing = new Set(holders);
    const deliveries = Array.from(replies, async ([shard, reply]) => {
      const confirmation = this.#isConfirmed(shard, reply);
      if (concerned?.has(shard) === false)
        await this.#replies.arriveWithin(shard, UNCONCERNED_WAIT_MS_MAX);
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

  async #isConfirmed(shard: number, reply: Promise<void>): Promise<boolean> {
    const { links, clock } = this.#deps;
    const timer = clock.after(CONFIRM_MS_MAX, () => links.drop(shard));
    const isConfirmed = await this.#replies.add(shard, reply);
    timer.cancel();
    return isConfirmed;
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
