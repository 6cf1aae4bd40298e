/** Operations on strings that hold a HyperLogLog. */
import type { Key } from "../../../base/key.ts";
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

/** Implements PFADD. Returns whether the key has changed. */
export function addToSketch(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, elements }: { readonly key: Key; readonly elements: readonly Uint8Array[] },
): boolean {
  const change = (sketch: HyperLogLogSketch) =>
    elements.filter((each) => sketch.add(each)).length > 0;
  return update(tx, keys, { key, change });
}

/**
 * Implements PFCOUNT. Unlike Redis, it does not cache the count in the key, so it needs no write
 * access.
 */
export function estimateUnionCardinality(
  view: ReadView,
  keys: KeyOperationContext,
  names: readonly Key[],
): number {
  return unionOf(view, keys, names).count();
}

/** Implements PFMERGE. */
export function mergeSketches(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, sources }: { readonly key: Key; readonly sources: readonly Key[] },
): void {
  const change = (sketch: HyperLogLogSketch): boolean => {
    sketch.merge(unionOf(tx, keys, sources));
    return true;
  };
  update(tx, keys, { key, change });
}

function unionOf(
  view: ReadView,
  keys: KeyOperationContext,
  [first, ...others]: readonly Key[],
): HyperLogLogSketch {
  const union = new HyperLogLogSketch(
    first === undefined ? undefined : getString(view, keys, first),
  );
  for (const key of new Set(others)) union.merge(new HyperLogLogSketch(getString(view, keys, key)));
  return union;
}

function update(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, change }: { readonly key: Key; readonly change: (sketch: HyperLogLogSketch) => boolean },
): boolean {
  const before = findHeaderForWrite(tx, keys, key);
  const type = keyTypeCodes.string;
  requireKeyType(before, type);
  const sketch = new HyperLogLogSketch(before && stringValueFromHeader(before));
  if (!change(sketch) && before !== undefined) return false;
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
