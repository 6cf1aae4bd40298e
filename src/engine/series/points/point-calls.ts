/** What the meta shard and the others ask of each other about points, and which shard has them. */
import { SLOTS } from "../../../base/crc16.ts";
import type { Key } from "../../../base/key.ts";
import type { Links, Service } from "../../../cluster/links.ts";
import type { SlotMap, StoredMap } from "../../../cluster/slot-map.ts";
import type { WindowPlace } from "../../../models/series/catalog/rows.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { ExportedPiece, ExportRequest } from "../../../models/series/points/export-points.ts";
import type { OutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { EmptySeries, PointsDelete } from "./point-store.ts";
import type { ViewQuestion } from "./point-views.ts";

/** A shard's part of the entry with this key. */
export type Delivery = readonly [key: Key, entry: OutboxEntry];

export interface PointCalls {
  /**
   * Applies those that it has not yet, and resolves when they are durable: with why it takes no new
   * points, if so. No entry of this outbox has a key beyond `end`.
   */
  apply(deliveries: readonly Delivery[], end: Key): string | undefined;
  /** In their order; durable when it resolves. */
  store(batches: readonly WriteBatch[]): void;
  /** See PointStore for these. */
  delete(what: PointsDelete): void;
  seal(): void;
  windows(policyId: number | undefined): readonly WindowPlace[];
  seriesIn(at: WindowPlace): Uint32Array;
  empty(what: EmptySeries): Uint32Array;
  export(request: ExportRequest): ExportedPiece;
  /** Removes the points of series that it does not own; resolves when they are gone. */
  keepOnly(map: StoredMap): void;
  /** By the id of the policy. */
  bytes(): ReadonlyMap<number, number>;
  /** The caller numbers its views. */
  open(view: number): void;
  ask(view: number, name: ViewQuestion, asked: unknown): unknown;
  release(view: number): void;
}

export interface PointLinks {
  readonly links: Links;
  readonly service: Service<PointCalls>;
}

const SLOT_BITS = Math.log2(SLOTS);
/** 2^32 over the golden ratio: ids that follow each other get slots that are evenly apart. */
const GOLDEN = 0x9e3779b9;

export function seriesSlot(seriesId: number): number {
  return Math.imul(seriesId, GOLDEN) >>> (32 - SLOT_BITS);
}

/** The shard that has all points of a series: while it moves, its source. */
export function readerOf(map: SlotMap, seriesId: number): number {
  const slot = seriesSlot(seriesId);
  return map.sourceOf(slot) ?? map.ownerOf(slot);
}
