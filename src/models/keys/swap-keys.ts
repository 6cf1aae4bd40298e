/**
 * Implements SWAPDB. Row keys contain the namespace id, so all rows of both databases are
 * rewritten.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { removeKeysInNamespace } from "./generic.ts";
import { keyNameFromHeader } from "./header.ts";
import { replaceKeyFromTransfer } from "./key-transfer.ts";
import type { ElementRow, KeyTransferData } from "./key-transfer.ts";
import { elementsPrefix } from "./key-types.ts";
import type { KeyOperationContext } from "./keys.ts";
import type { Keyspace } from "./rows.ts";

/**
 * The limits for both databases together, chosen so that they fit into one operation with their
 * expiry rows.
 */
const ROWS_MAX = 100_000;
const BYTES_MAX = 15 * 1024 * 1024;

/** Exchanges all keys of two namespaces, without notifications. Throws TOO_LARGE. */
export function* swapNamespaceKeys(
  tx: Transaction,
  first: KeyOperationContext,
  second: KeyOperationContext,
): Steps<void> {
  if (first.space.namespaceId === second.space.namespaceId) return;
  yield* checkSize(tx, [first.space, second.space]);
  const firstKeys = yield* extractAllKeys(tx, first.space);
  const secondKeys = yield* extractAllKeys(tx, second.space);
  yield* storeKeys(tx, second, firstKeys);
  yield* storeKeys(tx, first, secondKeys);
}

interface ExtractedKey extends KeyTransferData {
  readonly key: Key;
}

function* extractAllKeys(tx: Transaction, space: Keyspace): Steps<ExtractedKey[]> {
  const taken: ExtractedKey[] = [];
  const meter = new StepMeter();
  for (const [row, header] of tx.range(space.headers, space.headersEnd)) {
    const key = keyNameFromHeader(row.slice(space.headers.length), header);
    const fields: ElementRow[] = [];
    taken.push({ key, header: Buffer.from(header), fields });
    if (meter.add(header.length)) yield;
    const prefix = elementsPrefix(space, key, header);
    if (prefix === undefined) continue;
    for (const [element, value] of tx.range(prefix, keyAfterPrefix(prefix))) {
      fields.push([element.slice(prefix.length), Buffer.from(value)]);
      if (meter.add(value.length)) yield;
    }
  }
  removeKeysInNamespace(tx, space);
  return taken;
}

function* storeKeys(
  tx: Transaction,
  keys: KeyOperationContext,
  taken: readonly ExtractedKey[],
): Steps<void> {
  const meter = new StepMeter();
  for (const { key, header, fields } of taken) {
    replaceKeyFromTransfer(tx, keys, { key, copy: { header, fields: [] } });
    if (meter.add(header.length)) yield;
    const prefix = elementsPrefix(keys.space, key, header);
    for (const [tail, value] of fields) {
      tx.put(must(prefix) + tail, value);
      if (meter.add(value.length)) yield;
    }
  }
}

function* checkSize(view: ReadView, spaces: readonly Keyspace[]): Steps<void> {
  const meter = new StepMeter();
  let rows = 0;
  let bytes = 0;
  for (const { start, end } of spaces.flatMap((space) => space.ranges)) {
    for (const [row, value] of view.range(start, end)) {
      bytes += row.length + value.length;
      if (meter.add(value.length)) yield;
      if (++rows <= ROWS_MAX && bytes <= BYTES_MAX) continue;
      const limit = `${ROWS_MAX} keys and elements or ${BYTES_MAX} bytes`;
      const text = `Cannot swap databases that together have more than ${limit}`;
      throw new CronosError("TOO_LARGE", `${text}: NAMESPACE MOVE renames namespaces of any size`);
    }
  }
}
