/**
 * Splits a large batch of events into parts that are published one at a time. Each publish runs
 * synchronously and blocks all other requests, so it must be short.
 */
import { isBytes } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import { BATCH_EVENTS_MAX } from "../../models/events/messages/event-list.ts";
import type { EventList } from "../../models/events/messages/event-list.ts";
import { ProtobufFieldReader } from "../../models/events/messages/field-reader.ts";
import type { EncodedBatchReceipt } from "./encoded-events.ts";
import type { AnyEventInput, BatchReceipt, PublishOptions } from "./events-api.ts";
import {
  decodePublishOptions,
  hasReplaceOption,
  PUBLISH_OPTION_FIELD_NUMBER_MAX,
} from "./publish-options.ts";

/** A part ends when it reaches either limit, which corresponds to about 20 ms of work. */
const PART_EVENTS = 5000;
const PART_BYTES = 2 * 1024 * 1024;
/** Replacing an event takes about ten times as long as publishing one. */
const REPLACING_PART_EVENTS = 500;
const EVENT_TAG = 0x0a;
const noOptions = new Uint8Array(0);

export function checkBatchEventCount(events: number): void {
  if (events <= BATCH_EVENTS_MAX) return;
  throw new CronosError("TOO_LARGE", `Batch must have at most ${BATCH_EVENTS_MAX} events`);
}

/**
 * Returns whether a batch with these parts must be split again, and into parts of how many events.
 * A batch that fits into one part stays whole, because it is promised to be atomic.
 */
export function smallerPartEvents(
  parts: readonly unknown[],
  options: PublishOptions | undefined,
): number | undefined {
  return parts.length > 1 && hasReplaceOption(options?.replace) ? REPLACING_PART_EVENTS : undefined;
}

/** Splits events into one or more parts. Throws TOO_LARGE if the batch has too many events. */
export function splitEventBatch(
  events: readonly AnyEventInput[],
  partEvents = PART_EVENTS,
): readonly (readonly AnyEventInput[])[] {
  checkBatchEventCount(events.length);
  const parts: (readonly AnyEventInput[])[] = [];
  let start = 0;
  let bytes = 0;
  for (let at = 0; at < events.length; at++) {
    // Tolerate invalid items here, because publishing validates and rejects them later.
    const payload = events[at]?.payload;
    if (typeof payload === "string" || isBytes(payload)) bytes += payload.length;
    if (bytes < PART_BYTES && at - start < partEvents - 1) continue;
    parts.push(events.slice(start, at + 1));
    start = at + 1;
    bytes = 0;
  }
  if (start === 0) return [events];
  if (start < events.length) parts.push(events.slice(start));
  return parts;
}

export interface EncodedSubBatches {
  /** Each part is a valid PublishBatchRequest. */
  readonly parts: readonly Uint8Array[];
  /** The options of the whole request. */
  readonly options: PublishOptions;
}

/**
 * Splits an encoded PublishBatchRequest. Throws INVALID_ARGUMENT if it is malformed, and TOO_LARGE
 * if it has too many events.
 */
export function splitEncodedBatch(batch: Uint8Array, partEvents = PART_EVENTS): EncodedSubBatches {
  const parts: Uint8Array[] = [];
  const reader = new ProtobufFieldReader().over(batch, 0, batch.length);
  let options: Map<number, number> | undefined;
  let start = 0;
  let all = 0;
  let events = 0;
  while (reader.next()) {
    const { field, wireType, at } = reader;
    const isOption = wireType === 0 && field <= PUBLISH_OPTION_FIELD_NUMBER_MAX;
    if (isOption) (options ??= new Map()).set(field, reader.varint);
    if (field !== 1 || wireType !== 2) continue;
    checkBatchEventCount(++all);
    if (++events < partEvents && at - start < PART_BYTES) continue;
    parts.push(batch.subarray(start, at));
    start = at;
    events = 0;
  }
  if (start < batch.length || start === 0) parts.push(batch.subarray(start));
  return { parts, options: decodePublishOptions(options) };
}

/** Encodes some events of a list as a PublishBatchRequest. `options` are its encoded options. */
export function encodeEventBatch(
  events: EventList,
  positions: readonly number[],
  options: Uint8Array = noOptions,
): Buffer {
  const { bytes, start, end } = events;
  const sizeOf = (at: number): number => (end[at] as number) - (start[at] as number);
  // Each event needs a tag byte and a length of up to five bytes.
  const sizeMax = positions.reduce((sum, at) => sum + 6 + sizeOf(at), options.length);
  const batch = Buffer.allocUnsafe(sizeMax);
  batch.set(options);
  let length = options.length;
  for (const at of positions) {
    batch[length++] = EVENT_TAG;
    let rest = sizeOf(at);
    for (; rest >= 0x80; rest >>>= 7) batch[length++] = rest | 0x80;
    batch[length++] = rest;
    length += bytes.copy(batch, length, start[at], end[at]);
  }
  return batch.subarray(0, length);
}

/**
 * Merges the receipts of a batch's parts. `positionOf` maps an index within a part to an index
 * within the batch.
 */
export function mergeBatchReceipts(
  receipts: readonly EncodedBatchReceipt[],
  positionOf: (part: number, index: number) => number,
): EncodedBatchReceipt {
  const sum = (count: (receipt: BatchReceipt) => number): number => {
    return receipts.reduce((total, receipt) => total + count(receipt), 0);
  };
  const stored = receipts.filter(({ firstOffset }) => firstOffset >= 0);
  const offsets = stored.flatMap(({ firstOffset, lastOffset }) => [firstOffset, lastOffset]);
  const isReplacing = receipts.some(({ replaced }) => replaced !== undefined);
  const hasReceipts = receipts.some((receipt) => receipt.receipts !== undefined);
  const placed = <Item extends { readonly index: number }>(
    itemsOf: (receipt: EncodedBatchReceipt) => readonly Item[],
  ): Item[] => {
    return receipts.flatMap((receipt, part) => {
      return itemsOf(receipt).map((item) => ({ ...item, index: positionOf(part, item.index) }));
    });
  };
  return {
    published: sum(({ published }) => published),
    duplicates: sum(({ duplicates }) => duplicates),
    errors: placed(({ errors }) => errors).toSorted((a, b) => a.index - b.index),
    firstOffset: stored.length === 0 ? -1 : Math.min(...offsets),
    lastOffset: stored.length === 0 ? -1 : Math.max(...offsets),
    ...(isReplacing ? { replaced: sum(({ replaced = 0 }) => replaced) } : {}),
    ...(hasReceipts ? { receipts: placed((receipt) => receipt.receipts ?? []) } : {}),
  };
}
