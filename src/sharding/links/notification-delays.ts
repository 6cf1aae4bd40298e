/**
 * Delays the notifications of a key until the writes that preceded its change are visible.
 *
 * The commands of a pipeline run on their shards in parallel, so a write can become durable before
 * an earlier one. The client's process therefore places a *hold* on the keys of such a write before
 * it sends the write, and releases the hold when the earlier commands are answered. Meanwhile the
 * keys' notifications and invalidations wait in order, as do the replies of blocking commands.
 */
import { hashSlotOfKey } from "../../base/crc16.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { baseNamespaceId } from "../../models/namespaces/databases.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { LocalShardServices } from "./local-shard.ts";

/**
 * The longest time for which a key's notifications are delayed. A client that does not read its
 * replies must not delay other clients' notifications forever.
 */
const HOLD_MS_MAX = 10_000;

interface Calls {
  /** Delays the notifications of the named keys. The call returns when the delay ends. */
  hold(id: number, names: readonly string[]): void;
  release(id: number): void;
  released(names: readonly string[]): void;
}

export interface DelayedNotificationKeys {
  readonly namespaceId: number;
  readonly keys: readonly Key[];
}

export class KeyNotificationDelayer {
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * For each key whose notifications are delayed, a promise that resolves when all delays requested
   * so far have ended.
   */
  readonly #held = new Map<string, Promise<unknown>>();
  readonly #releases = createPerShardArray(() => new Map<number, () => void>());
  /**
   * For each shard, the keys whose notifications it has yet to be asked to delay, grouped by the
   * promise that ends the delay.
   */
  readonly #unsent = createPerShardArray(() => new Map<Promise<void>, string[]>());
  /**
   * The links on which no more delays are requested. They have rejected a call, because they are
   * closed or their peer runs version 0.2.0.
   */
  readonly #unsupported = new WeakSet<object>();
  #lastId = 0;

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("holds", {
      hold: (from, id, names) => this.#hold(from, id, names),
      release: (from, id) => this.#releases[from]?.get(id)?.(),
      released: async (_from, names) => void (await this.#releasedHere(names)),
    });
    own.links.onDown((shard) => {
      this.#releases[shard]?.forEach((release) => release());
      // Start a new map, because a restarted process reuses the ids of its hold() calls.
      this.#releases[shard] = new Map();
    });
    own.keys.heldUntil = (namespaceId, key) => {
      this.flush(own.links.own);
      return this.#held.size === 0 ? undefined : this.#held.get(nameOf(namespaceId, key));
    };
  }

  /** Delays the notifications of keys on a shard until the promise resolves. */
  add(shard: number, { namespaceId, keys }: DelayedNotificationKeys, until: Promise<void>): void {
    const unsent = this.#unsent[shard];
    if (unsent === undefined) return;
    if (unsent.size === 0) void Promise.resolve().then(() => this.flush(shard));
    const names = getOrCreate(unsent, until, () => []);
    for (const key of keys) names.push(nameOf(namespaceId, key));
  }

  /**
   * Sends the queued requests to delay notifications. It must be called before commands are sent to
   * the shard, so that these requests arrive first.
   */
  flush(shard: number): void {
    const unsent = this.#unsent[shard];
    if (unsent === undefined || unsent.size === 0) return;
    for (const [until, names] of unsent) {
      const id = ++this.#lastId;
      void this.#ask(shard, () => this.#service.call(shard, "hold", id, names));
      void until.then(() => this.#ask(shard, () => this.#service.call(shard, "release", id)));
    }
    unsent.clear();
  }

  /**
   * Resolves when the current delays of the keys' notifications have ended. Returns undefined if
   * there are none.
   */
  released({ namespaceId, keys }: DelayedNotificationKeys): Promise<unknown> | undefined {
    const { links, routes, clock } = this.#own;
    const byShard = new Map<number, string[]>();
    for (const key of keys) {
      pushToMapList(
        byShard,
        routes.map.ownerOf(hashSlotOfKey(keyToBytes(key))),
        nameOf(namespaceId, key),
      );
    }
    const waits = Array.from(byShard, ([shard, names]) => {
      if (shard === links.own) return this.#releasedHere(names);
      const request = this.#ask(shard, () => this.#service.call(shard, "released", names));
      return request && awaitWithTimeout(clock, HOLD_MS_MAX, request);
    });
    return allOf(waits);
  }

  #releasedHere(names: readonly string[]): Promise<unknown> | undefined {
    this.flush(this.#own.links.own);
    return allOf(names.map((name) => this.#held.get(name)));
  }

  async #hold(from: number, id: number, names: readonly string[]): Promise<void> {
    const releases = this.#releases[from];
    const released = new Promise<void>((resolve) => releases?.set(id, resolve));
    const own = awaitWithTimeout(this.#own.clock, HOLD_MS_MAX, released);
    // End this delay only after the earlier delays on the same keys, which keeps each key's
    // notifications in order.
    const ended = Promise.all(new Set([own, ...names.map((name) => this.#held.get(name))]));
    for (const name of names) this.#held.set(name, ended);
    await ended;
    releases?.delete(id);
    for (const name of names) if (this.#held.get(name) === ended) this.#held.delete(name);
  }

  #ask(shard: number, call: () => Promise<void>): Promise<void> | undefined {
    const link = this.#own.links.linkToken(shard);
    if (link === undefined || this.#unsupported.has(link)) return undefined;
    return call().catch(() => void this.#unsupported.add(link));
  }
}

/**
 * Returns the name under which a key's notification delays are tracked. It is the same in all
 * numbered databases of a namespace, because MOVE and COPY cross them.
 */
function nameOf(namespaceId: number, key: Key): string {
  return `${baseNamespaceId(namespaceId)} ${key}`;
}

function allOf(waits: readonly (Promise<unknown> | undefined)[]): Promise<unknown> | undefined {
  return waits.some((wait) => wait !== undefined) ? Promise.all(waits) : undefined;
}
