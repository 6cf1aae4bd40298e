/**
 * Describes which shards store the documents of a bucket. An undivided bucket is treated as a
 * divided bucket with a single part. A bucket without a placement is entirely on shard 0. See
 * docs/design/buckets.md.
 */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { isCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { movedError } from "../../base/outcome.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { ShardKey } from "../../mql/divided/shard-key.ts";

export interface BucketShardLayout {
  /** The shards in ascending order. Hash slot `s` is stored on `shards[s % shards.length]`. */
  readonly shards: readonly number[];
  /** The shard key of a divided bucket. */
  readonly key?: BsonDocument | undefined;
}

/**
 * The phase of a move. In "held", new calls wait. In "fenced", all document writes are rejected.
 */
export type BucketMovePhase = "copying" | "held" | "fenced";

/**
 * A move in progress. It copies the documents under a new bucket id, and the copy is invisible
 * until it replaces the bucket.
 */
export interface BucketMove extends BucketShardLayout {
  /**
   * The new bucket id under which the documents are copied. The new index ids follow it
   * consecutively.
   */
  readonly id: number;
  /** The ids of the bucket's indexes when the move began. */
  readonly indexIds: readonly number[];
  readonly phase: BucketMovePhase;
}

export interface BucketPlacement extends BucketShardLayout {
  readonly move?: BucketMove | undefined;
}

interface Placed {
  readonly placement?: BucketPlacement | undefined;
}

const unplaced: BucketPlacement = { shards: [0] };
const shardKeys = new WeakMap<BsonDocument, ShardKey>();

export function placementOf({ placement = unplaced }: Placed): BucketPlacement {
  return placement;
}

export function isOnlyOnShard(bucket: Placed, shard: number): boolean {
  const { shards } = placementOf(bucket);
  return shards.length === 1 && shards[0] === shard;
}

/** Returns whether the bucket is divided by a key other than _id, so an _id can be on any shard. */
export function isDividedByNonIdKey({ placement }: Placed): boolean {
  return placement !== undefined && placement.shards.length > 1 && !placement.key?.has("_id");
}

export function isBlockedByMove({ placement }: Placed): boolean {
  return placement?.move !== undefined && placement.move.phase !== "copying";
}

export function hashedKeyPattern(fields: readonly string[]): BsonDocument {
  return new Map(fields.map((field) => [field, "hashed"]));
}

export function shardKeyOf({ key }: Pick<BucketShardLayout, "key">): ShardKey {
  return getOrCreate(shardKeys, must(key), () => new ShardKey(must(key)));
}

export function shardOfSlot({ shards }: BucketShardLayout, slot: number): number {
  return shards[slot % shards.length] as number;
}

/** Returns the shard that owns the document. Throws if its shard key is an array. */
export function shardOfDocument(layout: BucketShardLayout, document: Buffer): number {
  return shardOfSlot(layout, layout.shards.length === 1 ? 0 : shardKeyOf(layout).slotOf(document));
}

export function encodePlacement({ shards, key, move }: BucketPlacement): BsonDocument {
  return bsonDocumentFromFields({ shards, key, move: move && bsonDocumentFromFields({ ...move }) });
}

export function decodePlacement(row: BsonDocument): BucketPlacement {
  const move = row.get("move") as BsonDocument | undefined;
  const fields = { ...Object.fromEntries(row), move: move && Object.fromEntries(move) };
  return fields as unknown as BucketPlacement;
}

/**
 * Returns the error for a bucket that is moving or is on another shard. The request had no effect,
 * so the caller can look up the bucket again and retry.
 */
export function bucketMovedError(name: string): CronosError {
  const text = `Bucket '${name}' is moving, or is on another shard: send the request again`;
  return movedError(text, { isBucketAway: true });
}

export function isBucketMovedError(error: unknown): boolean {
  return isCronosError(error) && error.details["isBucketAway"] === true;
}
