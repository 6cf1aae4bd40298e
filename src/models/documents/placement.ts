/**
 * Which shards have the documents of a bucket. A whole bucket is a divided one with a single part,
 * and a bucket without a placement is whole on shard 0. See docs/design/buckets.md.
 */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { isCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import { movedError } from "../../base/outcome.ts";
import { documentOf } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { ShardKey } from "../../mql/divided/shard-key.ts";

export interface Layout {
  /** Ascending. The documents of slot `s` are on `shards[s % shards.length]`. */
  readonly shards: readonly number[];
  /** The shard key of a divided bucket. */
  readonly key?: BsonDocument | undefined;
}

/** While "held", new calls wait. While "fenced", no document can be written. */
export type MovePhase = "copying" | "held" | "fenced";

/** A copy of the documents under new ids, which is invisible until it replaces the bucket. */
export interface BucketMove extends Layout {
  /** Of the copy. Its indexes have the following ids. */
  readonly id: number;
  /** The bucket's indexes when the move began. */
  readonly indexIds: readonly number[];
  readonly phase: MovePhase;
}

export interface BucketPlacement extends Layout {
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

export function isOnlyOn(bucket: Placed, shard: number): boolean {
  const { shards } = placementOf(bucket);
  return shards.length === 1 && shards[0] === shard;
}

/** Whether the bucket is divided by another key than _id, so that an _id can be on any shard. */
export function hasScatteredIds({ placement }: Placed): boolean {
  return placement !== undefined && placement.shards.length > 1 && !placement.key?.has("_id");
}

export function isHeld({ placement }: Placed): boolean {
  return placement?.move !== undefined && placement.move.phase !== "copying";
}

export function hashedKey(fields: readonly string[]): BsonDocument {
  return new Map(fields.map((field) => [field, "hashed"]));
}

export function shardKeyOf({ key }: Pick<Layout, "key">): ShardKey {
  return getOrCreate(shardKeys, must(key), () => new ShardKey(must(key)));
}

export function shardOfSlot({ shards }: Layout, slot: number): number {
  return shards[slot % shards.length] as number;
}

/** Throws if the shard key of the document is an array. */
export function shardOfDocument(layout: Layout, document: Buffer): number {
  return shardOfSlot(layout, layout.shards.length === 1 ? 0 : shardKeyOf(layout).slotOf(document));
}

export function encodePlacement({ shards, key, move }: BucketPlacement): BsonDocument {
  return documentOf({ shards, key, move: move && documentOf({ ...move }) });
}

export function decodePlacement(row: BsonDocument): BucketPlacement {
  const move = row.get("move") as BsonDocument | undefined;
  const fields = { ...Object.fromEntries(row), move: move && Object.fromEntries(move) };
  return fields as unknown as BucketPlacement;
}

/** Nothing was done, and the caller can look up the bucket again. */
export function bucketAway(name: string): CronosError {
  const text = `Bucket '${name}' is moving, or is on another shard: send the request again`;
  return movedError(text, { isBucketAway: true });
}

export function isBucketAway(error: unknown): boolean {
  return isCronosError(error) && error.details["isBucketAway"] === true;
}
