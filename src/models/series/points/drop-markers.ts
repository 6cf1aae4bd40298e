/**
 * A drop marker records that policies, a window or series were dropped while heads still held their
 * points. The row remains until those heads have been sealed without these points, and the blocks
 * of dropped series have been removed.
 *
 *   value   format u8 (1), head, policy count, policy ids, kind u8: 0 whole policies; 1 one window,
 *           start hour; 2 series, count, each id minus the previous one
 *
 * A marker applies to heads up to `head`. Points written later go into the next head.
 */
import { exemptBytesOfMove } from "../../../shard/removal-allowance.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { HeadBuffer, HeadBufferTimeWindow } from "./head-buffer.ts";
import { dropMarkerKey, dropMarkerPrefix, prefixKeyRange } from "../catalog/rows.ts";
import { readKeyU48 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { DroppedPointsFilter } from "./sealer.ts";
import { hasId, emptySeriesIds, IDS_PER_STEP, splitIds } from "../index/series-ids.ts";
import { corruptPointsError, SeriesByteReader, SeriesByteWriter } from "../columns/series-bytes.ts";

const FORMAT = 1;
const POLICIES = 0;
const WINDOW = 1;
const SERIES = 2;
const U32_MAX = 0xffffffff;
const HOUR_MAX = 2 ** 31;
/**
 * A part of a drop is decoded and divided among the shards in one step. Smaller parts would slow
 * down sealing, which looks up each series in every marker.
 */
const DROPPED_SERIES_MAX = 256 * 1024;

/** The scope of a drop: whole policies, one of their windows, or some of their series. */
export interface PointDropScope {
  readonly policyIds: readonly number[];
  readonly startHour?: number | undefined;
  /** The dropped series, in ascending order. */
  readonly seriesIds?: Uint32Array | undefined;
  /** The stored form of `seriesIds`, if prepareDroppedSeries() has computed it in advance. */
  readonly encodedIds?: Uint8Array | undefined;
}

export type DroppedSeries = Pick<PointDropScope, "seriesIds" | "encodedIds">;

export interface DropMarker extends PointDropScope {
  readonly number: number;
  /** The sequence number of the last head (in-memory write buffer) that the drop applies to. */
  readonly head: number;
}

interface KnownDrop extends DropMarker {
  isDurable: boolean;
}

/** The drop markers whose points have not all been removed yet. */
export class DropMarkerRegistry implements DroppedPointsFilter {
  readonly #all = new Map<number, KnownDrop>();
  #next = 1;

  load(view: ReadView): void {
    this.#all.clear();
    this.#next = 1;
    const { start, end } = prefixKeyRange(dropMarkerPrefix);
    for (const [key, bytes] of view.range(start, end)) {
      this.#add(decodeDropMarker(readKeyU48(key, 2), bytes)).isDurable = true;
    }
  }

  /** Stores a drop marker, which applies to heads up to `what.head`. */
  put(tx: Transaction, what: Omit<DropMarker, "number">): void {
    const drop = { ...what, number: this.#next++ };
    const [key, value] = [dropMarkerKey(drop.number), encodeDropMarker(drop)];
    // The marker stands for the deletion of its series, which may be many millions.
    tx.exempt(exemptBytesOfMove(key, value));
    tx.put(key, value);
    tx.onApplied(() => this.#add({ ...drop, encodedIds: undefined }));
    tx.onDurable(() => {
      const known = this.#all.get(drop.number);
      if (known !== undefined) known.isDurable = true;
    });
  }

  /**
   * The sequence number of the last head (in-memory write buffer) that any marker applies to, or 0
   * if there are no markers.
   */
  get lastHead(): number {
    return Math.max(0, ...Array.from(this.#all.values(), ({ head }) => head));
  }

  /** Returns the markers that apply to no head after `head`. */
  upTo(head: number): readonly DropMarker[] {
    return [...this.#all.values()].filter((drop) => drop.head <= head);
  }

  remove(tx: Transaction, drop: DropMarker): void {
    tx.delete(dropMarkerKey(drop.number));
    tx.onApplied(() => this.#all.delete(drop.number));
  }

  window(head: HeadBuffer, window: HeadBufferTimeWindow): boolean {
    return this.#some(head, (drop) => coversWindow(drop, window));
  }

  /** Returns whether a durable marker covers the head's window. */
  isWindowDurablyDropped(head: HeadBuffer, window: HeadBufferTimeWindow): boolean {
    return this.#some(head, (drop) => drop.isDurable && coversWindow(drop, window));
  }

  series(head: HeadBuffer, seriesId: number): boolean {
    return this.#some(head, ({ seriesIds: ids = emptySeriesIds }) => {
      // A large DROP SERIES leaves hundreds of markers, each with its own range of ids.
      const isInRange = seriesId >= (ids[0] ?? 0) && seriesId <= (ids[ids.length - 1] ?? 0);
      return isInRange && hasId(ids, seriesId);
    });
  }

  #some(head: HeadBuffer, test: (drop: KnownDrop) => boolean): boolean {
    for (const drop of this.#all.values()) {
      if (drop.head >= head.sequence && test(drop)) return true;
    }
    return false;
  }

  #add(drop: DropMarker): KnownDrop {
    const known = { ...drop, isDurable: false };
    this.#all.set(drop.number, known);
    this.#next = Math.max(this.#next, drop.number + 1);
    return known;
  }
}

function coversWindow(drop: DropMarker, window: HeadBufferTimeWindow): boolean {
  if (drop.seriesIds !== undefined || !drop.policyIds.includes(window.policyId)) return false;
  return drop.startHour === undefined || drop.startHour === window.startHour;
}

export function encodeDropMarker(drop: Omit<DropMarker, "number">): Uint8Array {
  const writer = new SeriesByteWriter();
  writer.u8(FORMAT);
  writer.integer(drop.head);
  writer.integer(drop.policyIds.length);
  for (const policyId of drop.policyIds) writer.integer(policyId);
  if (drop.seriesIds !== undefined) {
    writer.u8(SERIES);
    const ids = drop.encodedIds ?? finishSteps(encodeIds(drop.seriesIds));
    return Buffer.concat([writer.written(), ids]);
  }
  if (drop.startHour === undefined) writer.u8(POLICIES);
  else {
    writer.u8(WINDOW);
    writer.integer(drop.startHour);
  }
  return writer.written();
}

/**
 * Divides series into the parts of a drop and encodes them, so that the operation that drops them
 * only has to copy bytes.
 */
export function* prepareDroppedSeries(ids: Uint32Array): Steps<DroppedSeries[]> {
  const parts: DroppedSeries[] = [];
  for (const seriesIds of splitIds(ids, DROPPED_SERIES_MAX)) {
    parts.push({ seriesIds, encodedIds: yield* encodeIds(seriesIds) });
  }
  return parts;
}

function* encodeIds(ids: Uint32Array): Steps<Uint8Array> {
  const writer = new SeriesByteWriter();
  writer.integer(ids.length);
  for (let i = 0, before = 0; i < ids.length; i++) {
    const id = ids[i] as number;
    writer.integer(id - before);
    before = id;
    if ((i + 1) % IDS_PER_STEP === 0) yield;
  }
  return writer.written();
}

export function decodeDropMarker(number: number, bytes: Uint8Array): DropMarker {
  const reader = new SeriesByteReader(bytes);
  if (reader.u8() !== FORMAT) throw corruptPointsError("the format of a drop is not 1");
  const head = reader.integerInRange(0, U32_MAX);
  const policies = reader.integerInRange(0, reader.left);
  const policyIds = Array.from({ length: policies }, () => reader.integerInRange(0, U32_MAX));
  const kind = reader.u8();
  const common = { number, head, policyIds, startHour: undefined, seriesIds: undefined };
  if (kind === POLICIES) return common;
  if (kind === WINDOW) return { ...common, startHour: reader.integerInRange(-HOUR_MAX, HOUR_MAX) };
  if (kind !== SERIES) throw corruptPointsError(`unknown kind ${kind} of drop`);
  const seriesIds = new Uint32Array(reader.integerInRange(0, reader.left));
  let before = 0;
  for (let i = 0; i < seriesIds.length; i++) {
    seriesIds[i] = before += reader.integerInRange(0, U32_MAX - before);
  }
  return { ...common, seriesIds };
}
