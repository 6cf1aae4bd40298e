/**
 * Runs a removal whose deletions do not fit into one operation. The key's rows are copied to a hidden
 * collection, and the usual model function then removes the elements from that copy, in any number
 * of operations. Its last step stores the header, which has the id of the copy.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import {
  COLLECTION_HEADER_BYTES,
  expiryFromHeader,
  headerSize,
  keyTypeFromHeader,
  writeCollectionCountAndId,
  writeCommonHeaderFields,
} from "./header.ts";
import { copyRemainder } from "./hidden-collections.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";
import { elementsPrefix, keyTypeInfoOfHeader } from "./key-types.ts";
import { findHeaderForWrite } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";

export interface KeyRemoval<T> {
  readonly key: Key;
  /** Starts the removal. It must write only the key's rows, and its header only in the last step. */
  readonly start: () => Steps<T>;
}

/** Runs the removal in place if the transaction or the key does not allow a copy. */
export function* removeOnCopy<T>(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  { key, start }: KeyRemoval<T>,
): Steps<T> {
  const header = findHeaderForWrite(tx, keys, key);
  const source = header && elementsPrefix(keys.space, key, header);
  if (header === undefined || source === undefined || tx.substituteHeader === undefined)
    return yield* start();
  if (keyTypeInfoOfHeader(header).rowsBy === "name" && tx.allowsHashIds !== true)
    return yield* start();
  const id = keys.watcher.newId();
  const target = keys.space.elements + id;
  tx.hide?.(target);
  const rows = rangeWithStops(tx, { start: source, end: keyAfterPrefix(source) });
  const copying = forEachInSteps(rows, (row) => {
    if (row === undefined) return 0;
    tx.put(target + row[0].slice(source.length), row[1]);
    return row[0].length + row[1].length;
  });
  yield* copyRemainder(tx, copying);
  const name = keys.space.header(key);
  const substitute = headerWithId(header, key, id);
  tx.substituteHeader(name, substitute);
  const result = yield* start();
  // A removal that finds nothing does not store the header.
  const unused = tx.get(name) === substitute ? target : source;
  tx.deleteRange(unused, keyAfterPrefix(unused));
  return result;
}

function headerWithId(header: Uint8Array, key: Key, id: Key): Buffer {
  const { rowsBy, size } = keyTypeInfoOfHeader(header);
  const copy =
    rowsBy === "id" ? Buffer.from(header) : Buffer.alloc(headerSize(key, COLLECTION_HEADER_BYTES));
  writeCommonHeaderFields(copy, { key, type: keyTypeFromHeader(header) }, expiryFromHeader(header));
  writeCollectionCountAndId(copy, size(header), id);
  return copy;
}
