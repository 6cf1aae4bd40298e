/** Declares the calls between shards that concern points, and maps series to shards. */
import { HASH_SLOT_COUNT } from "../../../base/crc16.ts";
import type { Key } from "../../../base/key.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { SlotMap, StoredSlotMap } from "../../../cluster/slot-map.ts";
import type { TimeWindowId } from "../../../models/series/catalog/rows.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { ExportedBatch, ExportRequest } from "../../../models/series/points/export-points.ts";
import type { OutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { FindEmptySeriesRequest, PointDeleteRequest } from "./point-store.ts";
import type { PointReadMethod } from "./point-views.ts";

/** The key of an outbox entry, and one shard's part of that entry. */
export type KeyedOutboxEntry = readonly [key: Key, entry: OutboxEntry];

/** The request of release 0.2.0, which answers in one step and ignores at most one window. */
export interface SmallEmptySeriesRequest extends Omit<FindEmptySeriesRequest, "ignored"> {
  readonly but?: TimeWindowId | undefined;
}

export interface PointShardRpcMethods {
  /**
   * Applies the entries that the shard does not have yet, and resolves when they are durable. The
   * result is the reason why the shard refuses new points, if it does. No entry of the outbox has a
   * key beyond `end`.
   */
  apply(deliveries: readonly KeyedOutboxEntry[], end: Key): string | undefined;
  /** Writes the batches in order, and resolves when they are durable. */
  store(batches: readonly WriteBatch[]): void;
  /**
   * delete(), seal(), windows(), seriesIn() and empty() forward to the called shard's `PointStore`.
   */
  delete(what: PointDeleteRequest): void;
  seal(): void;
  windows(policyId: number | undefined): readonly TimeWindowId[];
  seriesIn(at: TimeWindowId): Uint32Array;
  empty(what: SmallEmptySeriesRequest): Uint32Array;
  /** These forms of delete() and empty() need the capability `pointBatches`. */
  deleteBatch(deletes: readonly PointDeleteRequest[]): void;
  emptyBatch(what: FindEmptySeriesRequest): Uint32Array;
  export(request: ExportRequest): ExportedBatch;
  /** Deletes the points of all series that the shard does not own in this map. */
  keepOnly(map: StoredSlotMap): void;
  /** Returns the stored bytes of each retention policy, by policy id. */
  bytes(): ReadonlyMap<number, number>;
  /** Opens a snapshot of the shard's points, under an id that the caller chooses. */
  open(view: number): void;
  ask(view: number, name: PointReadMethod, asked: unknown): unknown;
  release(view: number): void;
}

export interface PointShardRpcLinks {
  readonly links: ShardLinkManager;
  readonly service: ShardRpcClient<PointShardRpcMethods>;
}

const SLOT_BITS = Math.log2(HASH_SLOT_COUNT);
/**
 * 2^32 divided by the golden ratio. Multiplying by it spreads consecutive ids evenly over the hash
 * slots.
 */
const GOLDEN = 0x9e3779b9;

export function seriesHashSlot(seriesId: number): number {
  return Math.imul(seriesId, GOLDEN) >>> (32 - SLOT_BITS);
}

/**
 * Returns the shard to read a series from. While its hash slot is moving, this is the old owner,
 * which still has all points.
 */
export function shardToReadSeries(map: SlotMap, seriesId: number): number {
  const slot = seriesHashSlot(seriesId);
  return map.sourceOf(slot) ?? map.ownerOf(slot);
}
