/**
 * Finds inconsistent rows of keys for `cronosdb inspect`, and provides fixes for `cronosdb repair`.
 * docs/design/formats/keys.md lists the invariants. Older versions could leave such rows when a
 * command was rejected inside a transaction.
 *
 *   fields without their hash        deleted, because the command that wrote them was rejected
 *   a hash with a wrong count        recounted, or deleted if it has no fields
 *   a collection that lacks rows     rebuilt from its other rows (salvage/)
 *   elements without their key       deleted, because only the lost header had the key's name
 *   a key without its expiry row     the expiry row is added
 *   a wrong count of keys            recounted
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, encodeKeyBytes, readKeyBytes, readKeyU32 } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  headerBodyOffset,
  collectionIdFromHeader,
  hashFieldCountFromHeader,
  expiryFromHeader,
  isHashWithId,
  keyNameFromHeader,
  keyTypeFromHeader,
  COLLECTION_ID_BYTES,
  keyTypeCodes,
} from "./header.ts";
import { keyTypeInfoOfHeader } from "./key-types.ts";
import { countKeys, countKeysWithExpiry, putKeyCounts } from "./keys.ts";
import type { KeyCounts } from "./keys.ts";
import {
  keyCountPrefix,
  keyCountPrefixEnd,
  elementRowPrefix,
  fieldRowPrefix,
  headerRowPrefix,
  Keyspace,
} from "./rows.ts";
import { findCollectionFault } from "./salvage/check-collection.ts";
import type { CollectionFault, RepairSteps } from "./salvage/check-collection.ts";
import { countRows } from "./salvage/salvage-report.ts";
import { hiddenCollectionPrefixes } from "./hidden-collections.ts";

export interface KeyIntegrityFault {
  /** A description of the inconsistency, as a sentence without a final period. */
  readonly problem: string;
  /** The steps that repair the fault. They leave correct rows unchanged. */
  readonly steps: RepairSteps;
  /** Whether the repair loses data. */
  readonly isLoss?: boolean;
}

/** The offsets of the namespace id, and of the bytes after it, in a row key. */
const NAMESPACE_AT = 2;
const TAIL_AT = 6;

/**
 * Scans all rows of keys and yields the faults, which must all be repaired in that order.
 * `arriving` has the prefixes of elements that came from another shard ahead of their headers.
 */
export function* findKeyIntegrityFaults(
  view: ReadView,
  arriving: readonly Key[] = [],
): Generator<KeyIntegrityFault, void> {
  const owned = new RowPrefixSet([...arriving, ...hiddenCollectionPrefixes(view)]);
  const counts = new Map<number, KeyCounts>();
  for (const [row] of view.range(keyCountPrefix, keyCountPrefixEnd)) {
    counts.set(readKeyU32(row, NAMESPACE_AT), { keys: 0, timed: 0 });
  }
  for (const [row, header] of view.range(headerRowPrefix, keyAfterPrefix(headerRowPrefix))) {
    const namespaceId = readKeyU32(row, NAMESPACE_AT);
    const found = { space: new Keyspace(namespaceId), tail: row.slice(TAIL_AT), header };
    const fields =
      keyTypeFromHeader(header) === keyTypeCodes.hash ? countFieldsOfHash(view, found) : undefined;
    if (fields !== undefined && fields !== hashFieldCountFromHeader(header))
      yield wrongFields(found, fields);
    if (fields === 0) continue;
    if (keyTypeInfoOfHeader(header).rowsBy === "id") {
      const { space, tail } = found;
      owned.add(space.elements + collectionIdFromHeader(header));
      const stored = { space, key: keyNameFromHeader(tail, header), header: Buffer.from(header) };
      const fault = findCollectionFault(view, stored);
      if (fault !== undefined) yield collectionFault(found, fault);
      if (fault?.isEmptied === true) continue;
    }
    const { keys, timed } = counts.get(namespaceId) ?? { keys: 0, timed: 0 };
    const isTimed = expiryFromHeader(header) !== 0;
    counts.set(namespaceId, { keys: keys + 1, timed: timed + (isTimed ? 1 : 0) });
    if (isTimed && view.get(expiryRow(found)) === undefined) yield missingExpiryRow(found);
  }
  yield* lostFields(view, arriving);
  yield* lostElements(view, owned);
  for (const [namespaceId, right] of counts) {
    const space = new Keyspace(namespaceId);
    const storedCounts = { keys: countKeys(view, space), timed: countKeysWithExpiry(view, space) };
    if (storedCounts.keys === right.keys && storedCounts.timed === right.timed) continue;
    const counted = `${storedCounts.keys} keys, ${storedCounts.timed} of them with an expiry`;
    yield {
      problem: `Namespace ${namespaceId} counts ${counted}: has ${right.keys} and ${right.timed}`,
      steps: oneStep((tx) => putKeyCounts(tx, space, right)),
    };
  }
}

interface FoundKey {
  readonly space: Keyspace;
  /** The key's name as it appears in row keys, where long names are shortened. */
  readonly tail: Key;
  readonly header: Uint8Array;
}

function countFieldRows(view: ReadView, { space, tail }: Omit<FoundKey, "header">): number {
  return countRows(view, space.fields + encodeKeyBytes(tail));
}

function countFieldsOfHash(view: ReadView, found: FoundKey): number {
  if (!isHashWithId(found.header)) return countFieldRows(view, found);
  return countRows(view, found.space.elements + collectionIdFromHeader(found.header));
}

function collectionFault(
  { space, tail, header }: FoundKey,
  fault: CollectionFault,
): KeyIntegrityFault {
  const isLoss = fault.losses.length > 0;
  const what = isLoss ? `has lost ${fault.losses.join(", ")}` : "has wrong counts or indexes";
  const problem = `Key ${keyName(space, tail)} (${keyTypeInfoOfHeader(header).name}) ${what}`;
  return { problem, isLoss, steps: fault.steps };
}

function oneStep(repair: (tx: Transaction) => void): RepairSteps {
  return () => [repair];
}

function expiryRow({ space, tail, header }: FoundKey): Key {
  return space.expiry(keyNameFromHeader(tail, header), expiryFromHeader(header));
}

function wrongFields(found: FoundKey, fields: number): KeyIntegrityFault {
  const { space, tail, header } = found;
  return {
    problem: `Hash ${keyName(space, tail)} counts ${hashFieldCountFromHeader(header)} fields: it has ${fields}`,
    steps: oneStep((tx) => {
      const row = space.headers + tail;
      if (fields === 0) {
        tx.delete(row);
        return;
      }
      const copy = Buffer.from(header);
      copy.writeUInt32LE(fields, headerBodyOffset(copy));
      tx.put(row, copy);
    }),
  };
}

function missingExpiryRow(found: FoundKey): KeyIntegrityFault {
  return {
    problem: `Key ${keyName(found.space, found.tail)} expires without an expiry row`,
    steps: oneStep((tx) => tx.put(expiryRow(found), Buffer.alloc(0))),
  };
}

/** Finds hash fields whose key is missing or is not a hash. */
function* lostFields(view: ReadView, arriving: readonly Key[]): Generator<KeyIntegrityFault, void> {
  const end = keyAfterPrefix(fieldRowPrefix);
  for (let from: Key | undefined = fieldRowPrefix; from !== undefined;) {
    const [first] = view.range(from, end, { limit: 1 });
    if (first === undefined) return;
    const [row] = first;
    const space = new Keyspace(readKeyU32(row, NAMESPACE_AT));
    const { bytes: tail, next } = readKeyBytes(row, TAIL_AT);
    const start = row.slice(0, next);
    const rangeEnd = keyAfterPrefix(start);
    from = rangeEnd;
    if (arriving.includes(start)) continue;
    const header = view.get(space.headers + tail);
    if (header !== undefined && keyTypeInfoOfHeader(header).rowsBy === "name") continue;
    const fields = countFieldRows(view, { space, tail });
    yield {
      problem: `${fields} fields exist without their hash ${keyName(space, tail)}`,
      steps: oneStep((tx) => tx.deleteRange(start, rangeEnd)),
    };
  }
}

/** Finds collection rows whose id does not appear in any header. */
function* lostElements(view: ReadView, owned: RowPrefixSet): Generator<KeyIntegrityFault, void> {
  for (let from: Key | undefined = elementRowPrefix; from !== undefined;) {
    const [first] = view.range(from, keyAfterPrefix(elementRowPrefix), { limit: 1 });
    if (first === undefined) return;
    const prefix: Key = first[0].slice(0, TAIL_AT + COLLECTION_ID_BYTES);
    from = keyAfterPrefix(prefix);
    if (owned.has(prefix)) continue;
    const rows = `${countRows(view, prefix)} rows of a list, set, sorted set or stream`;
    yield {
      problem: `${rows} in namespace ${readKeyU32(prefix, NAMESPACE_AT)} belong to no key`,
      isLoss: true,
      steps: oneStep((tx) => tx.deleteRange(prefix, keyAfterPrefix(prefix))),
    };
  }
}

/**
 * A set of row prefixes. It is partitioned by last byte, because a Set holds at most 16 million
 * entries.
 */
class RowPrefixSet {
  readonly #sets: Set<Key>[] = [];

  constructor(prefixes: readonly Key[]) {
    for (const prefix of prefixes) this.add(prefix);
  }

  add(prefix: Key): void {
    (this.#sets[prefix.charCodeAt(prefix.length - 1)] ??= new Set()).add(prefix);
  }

  has(prefix: Key): boolean {
    return this.#sets[prefix.charCodeAt(prefix.length - 1)]?.has(prefix) === true;
  }
}

function keyName({ namespaceId }: Keyspace, tail: Key): string {
  const text = JSON.stringify(tail.length > 100 ? `${tail.slice(0, 100)}…` : tail);
  return namespaceId === 0 ? text : `${text} of namespace ${namespaceId}`;
}
