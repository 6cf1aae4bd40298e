/**
 * Moves the keys of reassigned hash slots from their former shard (the source) to their new owner,
 * while clients use them.
 *
 * Once the slot map has changed, all commands go to the new owner. A command that does not find its
 * key there *fetches* it first, and the source *drains* the remaining keys in the background. Both
 * move keys in a transaction over the two shards, so after any crash each key is on exactly one of
 * them.
 */
import { assert } from "../../base/assert.ts";
import { hashSlotOfKey } from "../../base/crc16.ts";
import { keyAfterPrefix, keyToBytes, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { keyNameFromHeader } from "../../models/keys/header.ts";
import {
  readKeyForTransfer,
  readElementRows,
  replaceKeyFromTransfer,
} from "../../models/keys/key-transfer.ts";
import type { ElementRow, KeyTransferData } from "../../models/keys/key-transfer.ts";
import { elementsPrefix } from "../../models/keys/key-types.ts";
import { fieldRowPrefix, headerRowPrefix, Keyspace } from "../../models/keys/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { MovingKeyElementStager } from "./incoming-elements.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { CoordinatorDependencies } from "../transactions/coordinator.ts";
import { convertUnknownOutcomeToAbort, convertAbortToNotRunError } from "../links/local-shard.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

/** The maximum number of keys in one move transaction. Clients that use these keys wait for it. */
const STEP_KEYS = 256;
const STEP_BYTES = 1024 * 1024;
/**
 * The number of rows that the background search for keys to move scans before it yields to the
 * event loop.
 */
const SCAN_ROWS = 1024;

type NamespacedKey = readonly [namespaceId: number, key: Key];

/** A key and its contents. `isAhead` means that its elements were already sent separately. */
type Moved = readonly [NamespacedKey, copy: KeyTransferData, isAhead: boolean];

interface Calls {
  handOver(keys: readonly NamespacedKey[], version: number): void;
  drain(version: number): void;
  fields(
    client: number,
    key: NamespacedKey,
    ...rows: [rows: readonly ElementRow[], prefix?: Key]
  ): void;
  take(client: number, moved: readonly Moved[]): void;
}

export class KeyMover {
  readonly #host: CoordinatorDependencies;
  readonly #service: ShardRpcClient<Calls>;

  constructor(host: CoordinatorDependencies, arriving: MovingKeyElementStager) {
    this.#host = host;
    const { links, routes, branches } = host;
    this.#service = links.offer<Calls>("mover", {
      handOver: async (from, keys, version) => {
        await routes.whenVersion(version);
        routes.check(version);
        await this.#handOver(keys, from, routes.map);
      },
      drain: (_from, version) => this.#drain(version),
      fields: (...[from, client, key, rows, prefix]) => {
        return arriving.add(branches.of(from, client), { name: nameOf(key), rows, prefix });
      },
      take: (from, client, moved) => {
        const branch = branches.of(from, client);
        const take = (tx: Transaction): void => {
          for (const [key, copy, isAhead] of moved) {
            if (isAhead) arriving.end(tx, nameOf(key));
            this.#replace(tx, key, copy);
          }
        };
        branch.whileLocked(() => branch.session.write(take));
      },
    });
  }

  /**
   * Fetches those of the keys that are still on their former shards. Runs on the new owner, and
   * returns undefined if there is nothing to fetch.
   */
  fetch(namespaceId: number, keys: readonly Key[]): Promise<void> | undefined {
    const {
      routes: { map },
      shard,
      links,
    } = this.#host;
    if (!map.isMoving) return undefined;
    const bySource = new Map<number, NamespacedKey[]>();
    for (const key of keys) {
      const source = map.sourceOf(hashSlotOfKey(keyToBytes(key)));
      if (source === undefined || shard.tip.get(nameOf([namespaceId, key])) !== undefined) continue;
      bySource.set(source, bySource.get(source) ?? []);
      bySource.get(source)?.push([namespaceId, key]);
    }
    if (bySource.size === 0) return undefined;
    const calls = [...bySource].map(async ([source, absent]) => {
      await links.whenUp(source);
      await this.#service.call(source, "handOver", absent, map.version);
    });
    return Promise.all(calls).then(
      () => {},
      (error: unknown) =>
        Promise.reject(convertAbortToNotRunError(convertUnknownOutcomeToAbort(error))),
    );
  }

  /**
   * Makes shard `source` send all keys that it no longer owns to their new owners, and resolves
   * when none are left.
   */
  drain(source: number): Promise<void> {
    return this.#service.call(source, "drain", this.#host.routes.map.version);
  }

  async #drain(version: number): Promise<void> {
    const { routes, locks, links, shard, clock } = this.#host;
    await routes.whenVersion(version);
    routes.check(version);
    // Wait for transactions that were routed by the previous slot map, because they may still add
    // keys.
    await locks.whenReleased();
    for (let from: Key | undefined = headerRowPrefix; from !== undefined;) {
      routes.check(version);
      const { map } = routes;
      const byOwner = new Map<number, NamespacedKey[]>();
      const scan: TombstoneLimitedScan = new TombstoneLimitedScan(from, fieldRowPrefix);
      from = undefined;
      let bytes = 0;
      for (const [row, header] of scan.rows(shard.tip, SCAN_ROWS)) {
        const key = keyNameFromHeader(row.slice(headerRowPrefix.length + 4), header);
        const owner = map.ownerOf(hashSlotOfKey(keyToBytes(key)));
        byOwner.set(owner, byOwner.get(owner) ?? []);
        byOwner.get(owner)?.push([readKeyU32(row, headerRowPrefix.length), key]);
        from = `${row}\0`;
        if ((bytes += header.length) > STEP_BYTES) break;
      }
      from = scan.next ?? from;
      byOwner.delete(links.own);
      for (const [owner, keys] of byOwner) await this.#handOver(keys, owner, map);
      await nextUpkeepSlice(clock, "moving keys");
    }
    // Wait for the key moves that the new owners have requested with fetch().
    await locks.whenReleased();
    await shard.tipDurable();
  }

  async #handOver(
    all: readonly NamespacedKey[],
    owner: number,
    map: ShardPlacement,
  ): Promise<void> {
    const { shard, locks } = this.#host;
    const keys = all.filter((key) => {
      const name = nameOf(key);
      return shard.tip.get(name) !== undefined || !locks.isFree({ names: [name], isWrite: false });
    });
    await shard.tipDurable();
    for (let at = 0; at < keys.length;) {
      at += await this.#move(this.#nextStep(keys.slice(at, at + STEP_KEYS)), owner, map);
    }
  }

  /**
   * Returns the leading keys that fit into one transaction. A key that is too large for one moves
   * alone, so that no other key stays locked while it is copied.
   */
  #nextStep(keys: readonly NamespacedKey[]): readonly NamespacedKey[] {
    const { tip } = this.#host.shard;
    let bytesLeft = STEP_BYTES / 2;
    const count = keys.findIndex(([namespaceId, key]) => {
      const header = tip.get(nameOf([namespaceId, key]));
      const prefix = header && elementsPrefix(new Keyspace(namespaceId), key, header);
      if (prefix === undefined) return false;
      for (const [row, value] of tip.range(prefix, keyAfterPrefix(prefix))) {
        bytesLeft -= row.length + value.length;
        if (bytesLeft <= 0) return true;
      }
      return false;
    });
    return count < 0 ? keys : keys.slice(0, Math.max(1, count));
  }

  /** Moves as many of the keys as fit into one transaction, and returns how many it has handled. */
  async #move(keys: readonly NamespacedKey[], owner: number, map: ShardPlacement): Promise<number> {
    const { links, shard, openSession } = this.#host;
    assert(owner !== links.own, "A key must move to another shard");
    const coordinator = new CrossShardCoordinator(this.#host, openSession());
    try {
      const lock = { names: keys.map(nameOf), isWrite: true };
      const locks = new Map([
        [links.own, lock],
        [owner, lock],
      ]);
      await coordinator.lock(locks, { map, purpose: "move" });
      const moved: Moved[] = [];
      let count = 0;
      let bytes = 0;
      for (const placed of keys) {
        const header = shard.tip.get(nameOf(placed));
        const each = header && (await this.#copy({ coordinator, owner }, placed, header));
        // Leave a large value for the next transaction, because it may nearly fill one by itself.
        if (each !== undefined && count > 0 && each[1].header.length > STEP_BYTES) break;
        count++;
        if (each === undefined) continue;
        moved.push(each);
        if ((bytes += bytesOf(each[1])) > STEP_BYTES || each[2]) break;
      }
      assert(count > 0, "Each transaction of a move must deal with a key");
      coordinator.use(owner, true);
      await this.#service.call(owner, "take", coordinator.client, moved);
      const { session } = coordinator.branch;
      coordinator.use(links.own, true);
      session.write((tx) => moved.forEach(([key]) => this.#replace(tx, key, undefined)));
      await coordinator.end();
      return count;
    } finally {
      coordinator.close();
    }
  }

  /**
   * Reads a key for a move. If the key is too large for one transaction, its elements are sent
   * ahead in pieces.
   */
  async #copy(
    { coordinator, owner }: { readonly coordinator: CrossShardCoordinator; readonly owner: number },
    placed: NamespacedKey,
    header: Uint8Array,
  ): Promise<Moved> {
    const { tip } = this.#host.shard;
    const space = new Keyspace(placed[0]);
    const key = placed[1];
    const copy = readKeyForTransfer(tip, space, { key, header, bytesMax: STEP_BYTES / 2 });
    const prefix = elementsPrefix(space, key, header);
    const last = { after: copy.fields.at(-1)?.[0], bytesMax: 1 };
    if (!prefix || readElementRows(tip, prefix, last).length === 0) return [placed, copy, false];
    for (let rows = copy.fields; rows.length > 0;) {
      coordinator.use(owner, true);
      await this.#service.call(owner, "fields", coordinator.client, placed, rows, prefix);
      const next = { after: rows.at(-1)?.[0], bytesMax: STEP_BYTES / 2 };
      rows = readElementRows(tip, prefix, next);
    }
    return [placed, { header: copy.header, fields: [] }, true];
  }

  #replace(
    tx: Transaction,
    [namespaceId, key]: NamespacedKey,
    copy: KeyTransferData | undefined,
  ): void {
    const { clock, keys: watcher } = this.#host;
    replaceKeyFromTransfer(
      tx,
      { space: new Keyspace(namespaceId), now: clock.now(), watcher },
      { key, copy },
    );
  }
}

function nameOf([namespaceId, key]: NamespacedKey): Key {
  return new Keyspace(namespaceId).header(key);
}

function bytesOf({ header, fields }: KeyTransferData): number {
  return fields.reduce((sum, [tail, value]) => sum + tail.length + value.length, header.length);
}
