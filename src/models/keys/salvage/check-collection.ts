/**
 * Checks a list, set, sorted set or stream, and rebuilds a faulty one from what is left of it.
 *
 * The rebuilt collection is written under a new id, in as many operations as it needs. Only the
 * last one stores its header. So an interrupted repair leaves the old key, and rows that the next
 * repair removes.
 */
import { must } from "../../../base/assert.ts";
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { CollectionKeyHandle } from "../collection.ts";
import {
  headerBodyOffset,
  COLLECTION_HEADER_BYTES,
  keyTypeFromHeader,
  writeCollectionCountAndId,
} from "../header.ts";
import type { KeyTypeName } from "../header.ts";
import { keyTypeInfoOfHeader } from "../key-types.ts";
import type { KeyOperationContext } from "../keys.ts";
import { RestoredKeyBuilder } from "../rdb/restore-key.ts";
import { rdbElementByteSize } from "../rdb/value-elements.ts";
import type { RdbValueElement } from "../rdb/value-elements.ts";
import type { Keyspace } from "../rows.ts";
import { salvageList } from "./salvage-list.ts";
import { salvageSet, salvageSortedSet } from "./salvage-sets.ts";
import { salvageStream } from "./salvage-stream.ts";
import type { SalvageReport } from "./salvage-report.ts";

/**
 * The maximum bytes that one repair operation copies. Each part counts as its size plus PART_BYTES.
 */
const STEP_BYTES = 1024 * 1024;
const PART_BYTES = 1024;

type Salvager = (view: ReadView, collection: CollectionKeyHandle) => SalvageReport;

const salvagers: Readonly<Record<KeyTypeName, Salvager | undefined>> = {
  string: undefined,
  hash: undefined,
  list: salvageList,
  set: salvageSet,
  zset: salvageSortedSet,
  stream: salvageStream,
};

interface StoredKey {
  readonly space: Keyspace;
  readonly key: Key;
  readonly header: Uint8Array;
}

/** Produces the operations of a repair. Each must have run before the next one is requested. */
export type RepairSteps = (newId: () => Key) => Iterable<(tx: Transaction) => void>;

export interface CollectionFault {
  /** Descriptions of the data that cannot be recovered. Empty if the repair restores everything. */
  readonly losses: readonly string[];
  /** Whether no element can be recovered, so that the repair removes the key. */
  readonly isEmptied: boolean;
  readonly steps: RepairSteps;
}

/**
 * Checks a collection's rows. Returns undefined if they are consistent or the key is not a
 * collection.
 */
export function findCollectionFault(
  view: ReadView,
  stored: StoredKey,
): CollectionFault | undefined {
  const { space, key, header } = stored;
  const { name, mayBeEmpty } = keyTypeInfoOfHeader(header);
  const surveyor = salvagers[name];
  if (surveyor === undefined) return undefined;
  const collection = must(
    CollectionKeyHandle.read(view, repairContext(space), { key, type: keyTypeFromHeader(header) }),
  );
  const { count, isConsistent, parts, losses: others = [] } = surveyor(view, collection);
  const missing = collection.count - count;
  if (missing === 0 && isConsistent && others.length === 0) return undefined;
  const losses = missing > 0 ? [`${missing} of ${collection.count} elements`, ...others] : others;
  const isEmptied = count === 0 && mayBeEmpty !== true;
  const steps: RepairSteps = function* (newId) {
    const rebuilt = isEmptied ? undefined : yield* copy(stored, parts(), newId());
    yield (tx) => {
      tx.deleteRange(collection.prefix, keyAfterPrefix(collection.prefix));
      if (rebuilt === undefined) tx.delete(space.header(key));
      else tx.put(space.header(key), rebuilt);
    };
  };
  return { losses, isEmptied, steps };
}

/**
 * Yields the operations that write the recovered parts under a new id. Returns the rebuilt key's
 * header.
 */
function* copy({ space, key, header }: StoredKey, parts: Iterable<RdbValueElement>, id: Key) {
  const row = space.header(key);
  let draft = Buffer.from(header.subarray(0, headerBodyOffset(header) + COLLECTION_HEADER_BYTES));
  writeCollectionCountAndId(draft, 0, id);
  let group: Key | undefined;
  for (const batch of batchesOf(parts)) {
    yield (tx: Transaction): void => {
      tx.put(row, draft);
      const builder = new RestoredKeyBuilder(tx, repairContext(space), key);
      if (group !== undefined) builder.continueGroup(group);
      for (const part of batch) builder.add(part);
      builder.finish();
      draft = Buffer.from(must(tx.get(row)));
      tx.put(row, header);
    };
    group = batch.findLast((part) => part.kind === "group")?.name ?? group;
  }
  return draft;
}

function* batchesOf(parts: Iterable<RdbValueElement>): Generator<RdbValueElement[]> {
  let batch: RdbValueElement[] = [];
  let bytes = 0;
  for (const part of parts) {
    const size = rdbElementByteSize(part) + PART_BYTES;
    if (batch.length > 0 && bytes + size > STEP_BYTES) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(part);
    bytes += size;
  }
  yield batch;
}

/**
 * Returns a context for repairs, in which keys neither expire nor are created and no notifications
 * are sent.
 */
function repairContext(space: Keyspace): KeyOperationContext {
  const ignored = { changed: () => {}, expiresAt: () => {}, newId: () => must<Key>(undefined) };
  const watcher = { ...ignored, reads: { hits: 0, misses: 0 }, enabled: false, nextExpiry: 0 };
  return { space, now: 0, watcher };
}
