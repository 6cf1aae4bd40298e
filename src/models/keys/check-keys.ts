/**
 * Finds rows of keys that contradict one another, for `cronosdb inspect`, and what makes them
 * right, for `cronosdb repair`. docs/design/formats/keys.md says what can be relied on. Directories
 * may hold such rows from versions in which a command that was rejected inside a transaction left
 * some.
 *
 *   fields without their hash        the command that wrote them was refused: they go
 *   a hash with another count        counts the fields that are there; without any it goes
 *   a key that expires unnoticed     gets its expiry row
 *   a wrong count of keys            is the number of keys that are there
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, keyBytes, readKeyBytes, readKeyU32 } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { bodyAt, hashCount, headerExpiry, headerKey, headerType, keyTypes } from "./header.ts";
import { countKeys, countTimedKeys, putCounts } from "./keys.ts";
import type { KeyCounts } from "./keys.ts";
import { countPrefix, countPrefixEnd, fieldKind, headerKind, Keyspace } from "./rows.ts";

export interface KeysFault {
  /** What contradicts what; a sentence without its end. */
  readonly problem: string;
  /** Ends it. What is right already stays as it is. */
  readonly repair: (tx: Transaction) => void;
}

/** Where the namespace stands in row keys, and what is after it. */
const NAMESPACE_AT = 2;
const TAIL_AT = 6;

/** Reads all rows of keys. The faults are to be repaired in their order, all of them. */
export function* findKeysFaults(view: ReadView): Generator<KeysFault, void> {
  const counts = new Map<number, KeyCounts>();
  for (const [row] of view.range(countPrefix, countPrefixEnd)) {
    counts.set(readKeyU32(row, NAMESPACE_AT), { keys: 0, timed: 0 });
  }
  for (const [row, header] of view.range(headerKind, keyAfterPrefix(headerKind))) {
    const namespaceId = readKeyU32(row, NAMESPACE_AT);
    const found = { space: new Keyspace(namespaceId), tail: row.slice(TAIL_AT), header };
    const fields = headerType(header) === keyTypes.hash ? countFieldRows(view, found) : undefined;
    if (fields !== undefined && fields !== hashCount(header)) yield wrongFields(found, fields);
    if (fields === 0) continue;
    const { keys, timed } = counts.get(namespaceId) ?? { keys: 0, timed: 0 };
    const isTimed = headerExpiry(header) !== 0;
    counts.set(namespaceId, { keys: keys + 1, timed: timed + (isTimed ? 1 : 0) });
    if (isTimed && view.get(expiryRow(found)) === undefined) yield unnoticedExpiry(found);
  }
  yield* lostFields(view);
  for (const [namespaceId, right] of counts) {
    const space = new Keyspace(namespaceId);
    const told = { keys: countKeys(view, space), timed: countTimedKeys(view, space) };
    if (told.keys === right.keys && told.timed === right.timed) continue;
    const counted = `${told.keys} keys, ${told.timed} of them with an expiry`;
    yield {
      problem: `Namespace ${namespaceId} counts ${counted}: has ${right.keys} and ${right.timed}`,
      repair: (tx) => putCounts(tx, space, right),
    };
  }
}

interface FoundKey {
  readonly space: Keyspace;
  /** The key as row keys have it. */
  readonly tail: Key;
  readonly header: Uint8Array;
}

function countFieldRows(view: ReadView, { space, tail }: Omit<FoundKey, "header">): number {
  const prefix = space.fields + keyBytes(tail);
  let count = 0;
  for (const _ of view.range(prefix, keyAfterPrefix(prefix))) count++;
  return count;
}

function expiryRow({ space, tail, header }: FoundKey): Key {
  return space.expiry(headerKey(tail, header), headerExpiry(header));
}

function wrongFields(found: FoundKey, fields: number): KeysFault {
  const { space, tail, header } = found;
  return {
    problem: `Hash ${keyName(space, tail)} counts ${hashCount(header)} fields: it has ${fields}`,
    repair: (tx) => {
      const row = space.headers + tail;
      if (fields === 0) {
        tx.delete(row);
        return;
      }
      const copy = Buffer.from(header);
      copy.writeUInt32LE(fields, bodyAt(copy));
      tx.put(row, copy);
    },
  };
}

function unnoticedExpiry(found: FoundKey): KeysFault {
  return {
    problem: `Key ${keyName(found.space, found.tail)} expires without an expiry row`,
    repair: (tx) => tx.put(expiryRow(found), Buffer.alloc(0)),
  };
}

/** Fields whose key does not exist, or is no hash. */
function* lostFields(view: ReadView): Generator<KeysFault, void> {
  const end = keyAfterPrefix(fieldKind);
  for (let from: Key | undefined = fieldKind; from !== undefined; ) {
    const [first] = view.range(from, end, { limit: 1 });
    if (first === undefined) return;
    const [row] = first;
    const space = new Keyspace(readKeyU32(row, NAMESPACE_AT));
    const { bytes: tail, next } = readKeyBytes(row, TAIL_AT);
    const start = row.slice(0, next);
    const behind = keyAfterPrefix(start);
    from = behind;
    const header = view.get(space.headers + tail);
    if (header !== undefined && headerType(header) === keyTypes.hash) continue;
    const fields = countFieldRows(view, { space, tail });
    yield {
      problem: `${fields} fields exist without their hash ${keyName(space, tail)}`,
      repair: (tx) => tx.deleteRange(start, behind),
    };
  }
}

function keyName({ namespaceId }: Keyspace, tail: Key): string {
  const text = JSON.stringify(tail.length > 100 ? `${tail.slice(0, 100)}…` : tail);
  return namespaceId === 0 ? text : `${text} of namespace ${namespaceId}`;
}
