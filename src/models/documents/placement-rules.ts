/** The checks that keep each document of a bucket on exactly one shard. */
import { mqlError } from "../../mql/mql-error.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";
import type { Bucket } from "./bucket.ts";
import { bucketMovedError, placementOf, shardKeyOf, shardOfSlot } from "./placement.ts";
import type { BucketShardLayout } from "./placement.ts";
import { explicitIndexesOf } from "./collated-id-index.ts";

type Written = Readonly<Record<"before" | "after", Buffer | undefined>>;

/**
 * Returns whether the bucket may leave shard 0. Views have no documents, capped buckets need a
 * single insertion order, and $out fills its temporary bucket on shard 0.
 */
export function canBucketChangeShards({ settings: { others } }: Bucket): boolean {
  return !others?.has("viewOn") && others?.get("capped") !== true && others?.get("temp") !== true;
}

/** Throws unless the bucket can have this layout. */
export function checkBucketShardLayout(bucket: Bucket, layout: BucketShardLayout): void {
  const { name } = bucket;
  if (!canBucketChangeShards(bucket)) {
    const text = `Bucket '${name}' is a view or capped, so it must stay whole on shard 0`;
    throw mqlError("InvalidOptions", text);
  }
  if (layout.key === undefined) return;
  const key = shardKeyOf(layout);
  if (key.paths.length > 1 && key.paths.includes("_id")) {
    const text = `Invalid shard key ${formatValueForError(layout.key)}: _id must be its only field`;
    throw mqlError("BadValue", text);
  }
  for (const index of explicitIndexesOf(bucket)) {
    if (index.isUnique || index.preparesUnique) key.checkUnique(index);
  }
}

/**
 * Throws unless `shard` may write the document. If the document belongs on another shard, the error
 * names that shard in `details.owner`.
 */
export function checkShardOwnsDocument(bucket: Bucket, shard: number, written: Written): void {
  const placement = placementOf(bucket);
  const { before, after } = written;
  const { shards, move } = placement;
  if (move?.phase === "fenced" || !shards.includes(shard)) throw bucketMovedError(bucket.name);
  if (shards.length === 1 || after === undefined) return;
  const key = shardKeyOf(placement);
  const slot = key.slotOf(after);
  if (before !== undefined && key.slotOf(before) !== slot) {
    const text = "An update of many documents must not change the shard key";
    const advice = `(${key.paths.join(", ")}): update one document at a time`;
    throw mqlError("ImmutableField", `${text} ${advice}`, { details: { changesKey: true } });
  }
  const owner = shardOfSlot(placement, slot);
  if (owner === shard) return;
  const text = `The document belongs on shard ${owner}: the filter must have its shard key`;
  throw mqlError("ImmutableField", text, { details: { owner } });
}

/** Returns all bucket ids and index ids under which the bucket may have rows. */
export function bucketAndIndexIdsOf({ id, indexes, placement }: Bucket): readonly number[] {
  const move = placement?.move;
  const copyIds = move ? [move.id, ...move.indexIds.map((_, at) => move.id + 1 + at)] : [];
  return [id, ...indexes.map((index) => index.id), ...copyIds];
}

/**
 * Returns the definition that the bucket will have after its move. Returns undefined if no move is
 * in progress or the indexes have changed since it began.
 */
export function bucketAfterMove(bucket: Bucket): Bucket | undefined {
  const { move } = placementOf(bucket);
  const ids = bucket.indexes.map(({ id }) => id);
  if (move === undefined || String(ids) !== String(move.indexIds)) return undefined;
  const indexes = bucket.indexes.map((index, at) => ({ ...index, id: move.id + 1 + at }));
  return { ...bucket, id: move.id, indexes, placement: { shards: move.shards, key: move.key } };
}
