/** Operations on strings that hold a HyperLogLog. */
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { keyTypeCodes, stringValueFromHeader } from "../header.ts";
import {
  notifyKeyChanged,
  findHeaderForWrite,
  putHeaderReturningBody,
  requireKeyType,
} from "../keys.ts";
import type { KeyOperationContext } from "../keys.ts";
import { getString } from "../strings.ts";
import { HyperLogLogSketch } from "./sketch.ts";

/** Merging a sketch takes several times as long as reading its bytes. */
const MERGE_COST_FACTOR = 4;

/** Implements PFADD. Returns whether the key has changed. */
export function addToSketch(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, elements }: { readonly key: Key; readonly elements: readonly Uint8Array[] },
): Steps<boolean> {
  return update(tx, keys, { key, change: (sketch) => sketch.addAll(elements) });
}

/**
 * Implements PFCOUNT. Unlike Redis, it does not cache the count in the key, so it needs no write
 * access.
 */
export function* estimateUnionCardinality(
  view: ReadView,
  keys: KeyOperationContext,
  names: Iterable<Key>,
): Steps<number> {
  return (yield* unionOf(view, keys, names)).count();
}

/** Implements PFMERGE. */
export function* mergeSketches(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, sources }: { readonly key: Key; readonly sources: Iterable<Key> },
): Steps<void> {
  yield* update(tx, keys, {
    key,
    *change(sketch) {
      sketch.merge(yield* unionOf(tx, keys, sources));
      return true;
    },
  });
}

function* unionOf(
  view: ReadView,
  keys: KeyOperationContext,
  names: Iterable<Key>,
): Steps<HyperLogLogSketch> {
  let union: HyperLogLogSketch | undefined;
  const merged = new Set<Key>();
  yield* forEachInSteps(names, (key) => {
    const value = merged.has(key) ? undefined : getString(view, keys, key);
    if (value === undefined) return key.length;
    merged.add(key);
    const sketch = new HyperLogLogSketch(value);
    if (union === undefined) union = sketch;
    else union.merge(sketch);
    return MERGE_COST_FACTOR * value.length;
  });
  return union ?? new HyperLogLogSketch();
}

function* update(
  tx: Transaction,
  keys: KeyOperationContext,
  request: { readonly key: Key; readonly change: (sketch: HyperLogLogSketch) => Steps<boolean> },
): Steps<boolean> {
  const { key, change } = request;
  const before = findHeaderForWrite(tx, keys, key);
  const type = keyTypeCodes.string;
  requireKeyType(before, type);
  const sketch = new HyperLogLogSketch(before && stringValueFromHeader(before));
  if (!(yield* change(sketch)) && before !== undefined) return false;
  const value = sketch.encode();
  putHeaderReturningBody(tx, keys, {
    key,
    type,
    before,
    expiry: "keep",
    bodyBytes: value.length,
  }).set(value);
  notifyKeyChanged(tx, keys, { event: "pfadd", key });
  return true;
}
