/**
 * Stores a set as one row per member, keyed by the member's hash (u32) and then the member
 * (members.ts). The hash spreads members evenly, so a random position finds a random member.
 */
import { compareKeys, joinKey, keyAfterPrefix, encodeKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { KeyList } from "../../../base/packed-key-list.ts";
import { sortInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Random } from "../../../ports/random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import {
  rangeWithStops,
  readRowPage,
  SCAN_TOMBSTONES_MAX,
  TombstoneLimitedScan,
  withoutStops,
} from "../../../store/tombstone-limited-scan.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import { rowExistsEvenIfCorrupt } from "../damaged-key.ts";
import { decodeMember, memberKeySuffix, encodeMemberRowValue, randomSample } from "../members.ts";
import type { MemberPage } from "../members.ts";

const HASH_BYTES = 4;
/** fill() sorts by hash in buckets of about this size. */
const BUCKET_MEMBERS = 16;
/**
 * A random member is picked among this many rows after a random hash. Always taking the first row
 * would favour members that follow a wide gap between hashes.
 */
const WINDOW_ROWS = 32;

export class MemberSet {
  readonly collection: CollectionKeyHandle;
  readonly #view: ReadView;

  /** To modify the set, pass the transaction as `view` and finish with collection.save(). */
  constructor(view: ReadView, collection: CollectionKeyHandle) {
    this.#view = view;
    this.collection = collection;
  }

  get size(): number {
    return this.collection.count;
  }

  has(member: Key): boolean {
    return rowExistsEvenIfCorrupt(this.#view, this.#rowOf(member));
  }

  /** Adds a member. Returns whether it is new. */
  add(tx: Transaction, member: Key): boolean {
    const row = this.#rowOf(member);
    if (this.size > 0 && rowExistsEvenIfCorrupt(tx, row)) return false;
    tx.put(row, encodeMemberRowValue(member));
    this.collection.count++;
    return true;
  }

  /** Adds a member that is known not to be in the set. */
  addNew(tx: Transaction, member: Key): void {
    tx.put(this.#rowOf(member), encodeMemberRowValue(member));
    this.collection.count++;
  }

  /**
   * Stores the members of a new set. Returns false if one is repeated. The rows are written in
   * order, which is several times cheaper for the store, and shows repeats without any read.
   */
  *fill(tx: Transaction, members: KeyList): Steps<boolean> {
    const { hashes, newest, previous } = yield* groupByHash(members);
    const compare = (a: number, b: number): number =>
      (hashes[a] as number) - (hashes[b] as number) ||
      compareKeys(members.at(a) as Key, members.at(b) as Key);
    const meter = new StepMeter();
    let last: Key | undefined;
    for (const head of newest) {
      const bucket: number[] = [];
      for (let at = head; at >= 0; at = previous[at] as number) bucket.push(at);
      for (const at of yield* sortInSteps(bucket, compare)) {
        const member = members.at(at) as Key;
        if (member === last) return false;
        last = member;
        const tail = encodeKeyU32(hashes[at] as number) + memberKeySuffix(member);
        tx.put(joinKey(this.collection.prefix, tail), encodeMemberRowValue(member));
        if (meter.add(member.length)) yield;
      }
    }
    this.collection.count = members.length;
    return true;
  }

  /** Removes a member. Returns whether it existed. */
  remove(tx: Transaction, member: Key): boolean {
    const row = this.#rowOf(member);
    if (!rowExistsEvenIfCorrupt(tx, row)) return false;
    tx.delete(row);
    this.collection.count--;
    return true;
  }

  /**
   * Yields members in row order, starting after `after`, which need not be in the set. Among many
   * deleted rows, it yields undefined for each of those, so that the caller can pause.
   */
  *members(after?: Key, limit = this.size): Generator<Key | undefined> {
    const { prefix } = this.collection;
    const start = after === undefined ? prefix : `${this.#rowOf(after)}\0`;
    const scan = new TombstoneLimitedScan(start, keyAfterPrefix(prefix));
    for (let left = limit; ;) {
      for (const row of scan.rows(this.#view, left)) {
        left--;
        yield this.#memberOf(row);
      }
      if (scan.next === undefined) return;
      for (let at = 0; at < SCAN_TOMBSTONES_MAX; at++) yield undefined;
    }
  }

  page(from: Key, limit: number): MemberPage<Key> {
    const { rows, next } = readRowPage(this.#view, this.collection.prefix, { from, limit });
    return { items: rows.map((row) => this.#memberOf(row)), next };
  }

  /** Returns up to `count` distinct random members. A negative count allows repeats. */
  sample(count: number, random: Random): Steps<Key[]> {
    const { size } = this;
    const draws = { window: WINDOW_ROWS, seen: new Set<Key>() };
    const draw = () => this.#draw(random, draws);
    const all = () => this.members();
    return randomSample({ size, all, draw, memberOf: (member) => member }, count, random);
  }

  /**
   * Returns one of the members that follow a random position, wrapping around at the end. The window
   * widens after each repeated draw, so that all members can be drawn even if an adversary gave many
   * the same hash.
   */
  *#draw(random: Random, draws: { window: number; readonly seen: Set<Key> }): Steps<Key> {
    const position = encodeKeyU32(random.below(2 ** 32));
    const skip = random.below(draws.window) % this.size;
    const found = yield* this.#rows(position, skip + 1);
    const row = found[skip] ?? (yield* this.#rows("", skip + 1 - found.length)).at(-1);
    const member = this.#memberOf(row as Row);
    if (draws.seen.has(member)) draws.window++;
    else draws.seen.add(member);
    return member;
  }

  #rows(from: Key, limit: number): Steps<Row[]> {
    const { prefix } = this.collection;
    const range = { start: prefix + from, end: keyAfterPrefix(prefix) };
    return withoutStops(rangeWithStops(this.#view, range, { limit }));
  }

  #memberOf(row: Row): Key {
    return decodeMember(row[0].slice(this.collection.prefix.length + HASH_BYTES), row[1]);
  }

  #rowOf(member: Key): Key {
    const tail = memberKeySuffix(member);
    return this.collection.prefix + encodeKeyU32(hashOf(tail)) + tail;
  }
}

/**
 * Divides the members into buckets of consecutive hashes. A bucket is a chain of indexes from its
 * entry in `newest` through `previous` to -1, so that the garbage collector has nothing to visit.
 */
function* groupByHash(
  members: KeyList,
): Steps<{ hashes: Uint32Array; newest: Int32Array; previous: Int32Array }> {
  const hashes = new Uint32Array(members.length);
  const previous = new Int32Array(members.length);
  const newest = new Int32Array(Math.ceil(members.length / BUCKET_MEMBERS)).fill(-1);
  const meter = new StepMeter();
  for (let at = 0; at < members.length; at++) {
    const member = members.at(at) as Key;
    const hash = (hashes[at] = hashOf(memberKeySuffix(member)));
    const bucket = Math.floor((hash / 2 ** 32) * newest.length);
    previous[at] = newest[bucket] as number;
    newest[bucket] = at;
    if (meter.add(member.length)) yield;
  }
  return { hashes, newest, previous };
}

/**
 * Computes FNV-1a with a final mix, as members often differ only in their last byte. The hash is
 * part of the stored format.
 */
function hashOf(tail: Key): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < tail.length; at++) hash = Math.imul(hash ^ tail.charCodeAt(at), 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x9e3779b1) >>> 0;
}
