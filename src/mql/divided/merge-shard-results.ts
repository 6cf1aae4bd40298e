/**
 * Merges the sorted results of several shards. The inputs are read lazily, as the output is
 * consumed.
 */
import { Heap } from "../../base/heap.ts";
import { compareKeys } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { orderedKeyOfRaw } from "../../bson/ordered-key.ts";
import { findElement } from "../../bson/read.ts";
import { computeYieldingIfSlow } from "../pauses.ts";
import { shouldYieldAfterDocument } from "../pipeline/stage.ts";
import type { SortKey, SortOrder } from "../sort-order.ts";
import type { PausableIterable, Pausable } from "../steps.ts";

type Part = Iterator<Buffer | undefined>;

interface Head {
  readonly part: Part;
  readonly document: Buffer;
  readonly key: SortKey;
  readonly id: Key;
}

export interface ShardResultSortOrder {
  /** The order in which each shard's results are sorted. */
  readonly order?: SortOrder | undefined;
  /**
   * Whether ties are broken by descending instead of ascending `_id`, as in a reverse scan of one
   * shard.
   */
  readonly isReversed?: boolean;
}

const idName = Buffer.from("_id");
/**
 * The maximum size of an `_id` that is used to break ties. Building the key of a longer `_id` is
 * too slow.
 */
const ID_BYTES_MAX = 1024;

export function* mergeShardResults(
  parts: readonly PausableIterable<Buffer>[],
  { order, isReversed = false }: ShardResultSortOrder,
): PausableIterable<Buffer> {
  const sign = isReversed ? -1 : 1;
  const heads = new Heap<Head>((a, b) => {
    return (order?.compare(a.key, b.key) || sign * compareKeys(a.id, b.id)) < 0;
  });
  function* advance(part: Part): Pausable<void> {
    let step = part.next();
    for (; step.done !== true && step.value === undefined; step = part.next()) yield undefined;
    if (step.done === true) return;
    const document = step.value as Buffer;
    const key = order === undefined ? [] : yield* computeYieldingIfSlow(order.keyOf, document);
    heads.push({ part, document, key, id: idOf(document) });
    if (shouldYieldAfterDocument(document)) yield undefined;
  }
  const open = parts.map((part) => part[Symbol.iterator]());
  try {
    for (const part of open) yield* advance(part);
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      yield head.document;
      yield* advance(head.part);
    }
  } finally {
    for (const part of open) part.return?.();
  }
}

function idOf(document: Buffer): Key {
  const id = findElement(document, 0, idName);
  return id === undefined || id.end - id.at > ID_BYTES_MAX ? "" : orderedKeyOfRaw(id);
}
