/**
 * Opens change feeds on the shard that has their history. When the history moves or that shard
 * restarts, a feed continues from its position, so its client notices nothing.
 */
import { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { BucketChangeFeed, watchedScopeOf } from "../../engine/documents/change-feeds.ts";
import type { FeedPosition, FeedRequest } from "../../engine/documents/change-feeds.ts";
import type { ChangeFeed, DocumentChange } from "../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { historyMovedError } from "../../models/documents/namespace-histories.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { callHistoryShard } from "./call-history-shard.ts";
import type { ChangeHistoryStarter } from "./change-history-starter.ts";
import { openNamespaceContext } from "./document-shard-dependencies.ts";
import { decodeWireReply, encodeWireReply, encodeWireValue } from "./wire.ts";

type Host = BucketShardDependencies & { readonly starter: ChangeHistoryStarter };
type ShardFeed = Pick<BucketChangeFeed, "position" | "next" | "close">;

/** Requests and replies are encoded by wire.ts. */
interface Calls {
  open(id: number, namespace: string, request: unknown): unknown;
  next(id: number, count: number, waitMs: number): unknown;
  close(id: number): void;
}

export class ChangeFeedRouter {
  readonly #host: Host;
  readonly #service: ShardRpcClient<Calls>;
  /** The feeds that other processes read, by process and id. */
  readonly #served = new Map<number, Map<number, ShardFeed>>();
  #nextId = 0;

  constructor(host: Host) {
    const { links } = (this.#host = host);
    this.#service = links.offer<Calls>("change feeds", {
      open: (...[from, id, namespace, request]) => {
        const link = links.linkToken(from);
        const context = openNamespaceContext(host, namespace);
        const opened = this.#openHere(context, decodeWireReply(request)).then(async (feed) => {
          if (links.linkToken(from) !== link) feed.close();
          else getOrCreate(this.#served, from, () => new Map()).set(id, feed);
          await context.settled();
          return feed.position;
        });
        return encodeWireReply(opened);
      },
      next: async (...[from, id, count, waitMs]) => {
        const feed = this.#served.get(from)?.get(id);
        if (feed === undefined) throw shardDownError(links.own);
        await host.parts.signal.admit();
        const read = feed.next(count, waitMs).catch((error: unknown) => {
          // The reader continues with this shard's next process.
          throw host.parts.signal.isClosed ? shardDownError(links.own) : error;
        });
        return encodeWireReply(read.then((changes) => [changes, feed.position]));
      },
      close: (from, id) => {
        this.#served.get(from)?.get(id)?.close();
        this.#served.get(from)?.delete(id);
      },
    });
    links.onDown((other) => {
      for (const feed of this.#served.get(other)?.values() ?? []) feed.close();
      this.#served.delete(other);
    });
  }

  async open(context: SessionCallContext, request: FeedRequest): Promise<ChangeFeed> {
    const { links } = this.#host;
    const openOn = (shard: number, position: FeedPosition | undefined): Promise<ShardFeed> => {
      if (shard === links.own) return this.#openHere(context, { ...request, position });
      return this.#openOn(shard, context.namespaceName, { ...request, position });
    };
    // A shard that is stopping may lose the reply. Its feeds end with its link.
    const openAt = (position?: FeedPosition): Promise<ShardFeed> =>
      callHistoryShard(
        this.#host,
        { scope: watchedScopeOf(context, request), isRead: true },
        (shard) => openOn(shard, position),
      );
    return new FollowingChangeFeed(await openAt(), openAt);
  }

  async #openHere(context: SessionCallContext, request: FeedRequest): Promise<ShardFeed> {
    const { parts, links, shard, starter } = this.#host;
    const { histories } = parts.changes;
    const scope = watchedScopeOf(context, request);
    const placement = histories.of(scope);
    if (placement === undefined && links.own !== META_SHARD) throw historyMovedError(scope);
    // A history that is leaving the shared log would get each change twice.
    const leaving = scope === "" ? histories.all.find(({ isShared }) => isShared) : undefined;
    if (leaving !== undefined) throw historyMovedError(leaving.namespace);
    const begun = starter.begin(scope, request.includesPending === true);
    const first = begun && (await begun);
    if (histories.of(scope)?.id !== placement?.id) throw historyMovedError(context.namespaceName);
    const deps = placement === undefined ? parts : { ...parts, renew: () => starter.renew(scope) };
    const feed = new BucketChangeFeed(deps, context, { ...request, first });
    // A crash could otherwise give the number in the feed's token to another change.
    const stored = placement === undefined ? context.settled() : shard.tipDurable();
    await starter.confirmed(scope, stored).catch((error: unknown) => {
      feed.close();
      throw error;
    });
    return feed;
  }

  async #openOn(shard: number, namespace: string, request: FeedRequest): Promise<ShardFeed> {
    const service = this.#service;
    const id = this.#nextId++;
    await this.#host.links.whenUp(shard);
    const opened = await service.call(shard, "open", id, namespace, encodeWireValue(request));
    const feed = {
      position: decodeWireReply<FeedPosition>(opened),
      next: async (count: number, waitMs: number) => {
        const reply = await service.call(shard, "next", id, count, waitMs);
        await this.#host.parts.signal.admit();
        const [changes, position] = decodeWireReply<[DocumentChange[], FeedPosition]>(reply);
        feed.position = position;
        return changes;
      },
      close: () => service.notify(shard, "close", id),
    };
    return feed;
  }
}

/** The number of times that one read follows its history to another process. */
const REOPENS_MAX = 10;
/**
 * A longer wait is divided into reads of this length. Only the end of a read advances the position
 * past the changes of other scopes, and a feed cannot be reopened at a position that was pruned.
 */
const READ_MS_MAX = 15_000;

class FollowingChangeFeed implements ChangeFeed {
  #feed: ShardFeed;
  readonly #openAt: (position: FeedPosition) => Promise<ShardFeed>;
  #reopening: Promise<void> | undefined;
  #isClosed = false;

  constructor(feed: ShardFeed, openAt: (position: FeedPosition) => Promise<ShardFeed>) {
    this.#feed = feed;
    this.#openAt = openAt;
  }

  get token(): string {
    return this.#feed.position.token;
  }

  get isEnded(): boolean {
    return this.#feed.position.isEnded;
  }

  async next(count: number, waitMs: number): Promise<readonly DocumentChange[]> {
    for (let left = waitMs; ; left -= READ_MS_MAX) {
      const changes = await this.#read(count, Math.min(left, READ_MS_MAX));
      if (changes.length > 0 || left <= READ_MS_MAX || this.isEnded) return changes;
    }
  }

  async #read(count: number, waitMs: number): Promise<readonly DocumentChange[]> {
    for (let reopens = 0; ; reopens++) {
      if (this.#isClosed) throw new CronosError("CLOSED", "The change feed was closed");
      try {
        return await this.#feed.next(count, waitMs);
      } catch (error) {
        if (outcomeOfFailedCall(error) === "done" || reopens === REOPENS_MAX) throw error;
      }
      await (this.#reopening ??= this.#reopen().finally(() => (this.#reopening = undefined)));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#feed.close();
  }

  async #reopen(): Promise<void> {
    const feed = await this.#openAt(this.#feed.position);
    this.#feed.close();
    this.#feed = feed;
    if (this.#isClosed) feed.close();
  }
}
