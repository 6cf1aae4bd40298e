/**
 * One catalog of the feed (catalog-feed.ts), as one process sees it. Each link from the meta shard
 * carries a snapshot and then every change in order. A link loses no message without closing, so a
 * copy is current from the snapshot until the link closes.
 *
 * A message travels as the call "<catalog>.<message>". Released versions use these names too.
 */
import type { Capability } from "../../base/capabilities.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";

/** The name of one of a catalog's messages, followed by its arguments. */
export type CatalogMessage<Messages> = {
  [Name in keyof Messages]: Messages[Name] extends (...args: infer Args) => void
    ? readonly [Name, ...Args]
    : never;
}[keyof Messages] &
  readonly [string, ...unknown[]];

/** What a model supplies to have its catalog copied to all shards. */
export interface Catalog<Messages> {
  readonly name: string;
  /** Processes without this capability receive nothing. */
  readonly capability?: Capability;
  readonly apply: Messages;
  /**
   * Returns the messages that replace a copy. Runs on the meta shard. `shard` is given if they are
   * only for that shard.
   */
  snapshot(shard?: number): readonly CatalogMessage<Messages>[];
  /**
   * Replaces snapshot() when a link comes up, if the catalog can be large. Each message is computed
   * when the previous one has been answered, so changes are sent between them.
   */
  snapshotInParts?(): Iterable<CatalogMessage<Messages>>;
  /** Returns whether the message makes a copy complete. By default, the message "all" does. */
  isSnapshot?(message: CatalogMessage<Messages>): boolean;
  /**
   * If present, an empty catalog is sent only on request, to a shard whose copy is not empty. A
   * release that does not know the catalog then never receives it.
   */
  isEmpty?(): boolean;
  /** Called when the link to the meta shard closes, to discard what the lease does not cover. */
  onUnlinked?(): void;
}

/** The shards that a change waits for. */
export interface ChangeAudience {
  /** The shards that must confirm the change or lose their link. By default, all must. */
  readonly concerned?: ReadonlySet<number> | undefined;
  /** The shards that must not continue without the change, even under their lease. */
  readonly holders?: Iterable<number>;
}

interface Feed {
  version: number;
  readonly isSource: boolean;
  readonly isOnLease: boolean;
  confirmed(replies: ReadonlyMap<number, Promise<void>>, audience: ChangeAudience): Promise<void>;
}

type Calls = Record<string, (...args: unknown[]) => void>;

export class CatalogCopy<Messages> {
  readonly #catalog: Catalog<Messages>;
  readonly #feed: Feed;
  readonly #links: ShardLinkManager;
  readonly #service: ShardRpcClient<Calls>;
  /** Whether the whole catalog has arrived over the latest link. */
  #isComplete: boolean;
  /** The links on which a snapshot is being sent in parts. */
  readonly #sending = new Set<object>();

  constructor(catalog: Catalog<Messages>, feed: Feed, links: ShardLinkManager) {
    this.#catalog = catalog;
    this.#feed = feed;
    this.#links = links;
    this.#isComplete = feed.isSource;
    const handlers = Object.entries(catalog.apply as Calls).map(([name, apply]) => {
      const receive = (_from: number, ...args: unknown[]): void => {
        this.#isComplete ||= catalog.isSnapshot?.([name, ...args] as never) ?? name === "all";
        this.#feed.version++;
        apply(...args);
      };
      return [name, receive] as const;
    });
    this.#service = links.offer<Calls>(catalog.name, {
      ...Object.fromEntries(handlers),
      resend: (from) => this.#sendSnapshot(from),
    });
    links.onUp((other) => {
      if (feed.isSource && catalog.isEmpty?.() !== true) this.#sendSnapshot(other);
      if (other !== META_SHARD) return;
      const isEmpty = catalog.isEmpty?.();
      this.#isComplete = isEmpty === true;
      if (isEmpty === false) this.#service.notify(other, "resend");
    });
    links.onDown((other) => {
      if (other !== META_SHARD) return;
      this.#feed.version++;
      catalog.onUnlinked?.();
    });
  }

  /** Whether this copy is complete and receives all changes. */
  get isCurrent(): boolean {
    return this.#isComplete && this.#links.linkToken(META_SHARD) !== undefined;
  }

  /** Whether this copy is current, or was current when its link closed and is still leased. */
  get isUsable(): boolean {
    return this.isCurrent || (this.#isComplete && this.#feed.isOnLease);
  }

  /** Sends a change to all linked shards, and resolves when it may be acknowledged. */
  publish(message: CatalogMessage<Messages>, audience: ChangeAudience = {}): Promise<void> {
    const [name, ...args]: readonly [string, ...unknown[]] = message;
    const send = (shard: number) => [shard, this.#service.call(shard, name, ...args)] as const;
    this.#feed.version++;
    return this.#feed.confirmed(new Map(this.#receivers().map(send)), audience);
  }

  /** Sends a change that needs no confirmation, by default to all linked shards. */
  announce(message: CatalogMessage<Messages>, shards?: readonly number[]): void {
    const [name, ...args]: readonly [string, ...unknown[]] = message;
    this.#feed.version++;
    for (const shard of this.#receivers(shards)) this.#service.notify(shard, name, ...args);
  }

  /** Replaces the copies of the given shards, by default of all linked shards. */
  resend(shards?: readonly number[]): void {
    const only = shards?.length === 1 ? shards[0] : undefined;
    for (const message of this.#catalog.snapshot(only)) this.announce(message, shards);
  }

  #sendSnapshot(shard: number): void {
    const link = this.#links.linkToken(shard);
    // The snapshot that is being sent also answers a request for one.
    if (link === undefined || this.#sending.has(link)) return;
    const acceptsParts = this.#links.shardSupports(shard, "catalogParts");
    const parts = acceptsParts ? this.#catalog.snapshotInParts?.() : undefined;
    if (parts === undefined) return this.resend([shard]);
    this.#sending.add(link);
    void this.#sendParts(shard, parts).finally(() => this.#sending.delete(link));
  }

  async #sendParts(shard: number, parts: Iterable<CatalogMessage<Messages>>): Promise<void> {
    const link = this.#links.linkToken(shard);
    const isLinked = (): boolean => this.#links.linkToken(shard) === link;
    try {
      for (const part of parts) {
        const [name, ...args]: readonly [string, ...unknown[]] = part;
        await this.#service.call(shard, name, ...args);
        if (!isLinked()) return;
      }
    } catch {
      // The copy would stay incomplete, and the next link carries a new snapshot.
      if (isLinked()) this.#links.drop(shard);
    }
  }

  #receivers(shards = this.#links.others): readonly number[] {
    const { capability } = this.#catalog;
    return shards.filter((shard) => !capability || this.#links.shardSupports(shard, capability));
  }
}
