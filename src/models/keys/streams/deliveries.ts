/** Delivering, acknowledging and claiming the entries of a consumer group, as in Redis 7. */
import type { Key } from "../../../base/key.ts";
import { StepMeter, countInSteps, forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import type { ConsumerGroup } from "./consumer-group.ts";
import {
  adjacentStreamId,
  fullStreamIdRange,
  highestStreamId,
  lowestStreamId,
} from "./stream-id.ts";
import type { StreamIdRange, StreamId } from "./stream-id.ts";
import type { PendingEntry, StreamState } from "./stream-rows.ts";
import { streamEntryBytes } from "./stream.ts";
import type { StreamEntry } from "./stream.ts";

export const ENTRIES_READ_UNKNOWN = -1;
/** XAUTOCLAIM scans this many pending entries for each entry that it may return. */
const ATTEMPTS_PER_ENTRY = 10;
/** The work of claiming an entry, as a size for StepMeter. */
const CLAIM_WORK_BYTES = 256;

export interface GroupReadRequest {
  readonly consumer: Key;
  readonly count: number;
  /** The NOACK option: delivered entries are not added to the pending list. */
  readonly noAck: boolean;
  readonly limit: ResultSizeLimiter;
  readonly meter: StepMeter;
}

/** Implements XREADGROUP with ">". Without new entries it writes nothing. */
export function* deliverNewEntries(
  tx: Transaction,
  group: ConsumerGroup,
  read: GroupReadRequest,
): Steps<StreamEntry[]> {
  const { stream, state } = group;
  const { consumer, meter } = read;
  const entries: StreamEntry[] = [];
  for (const entry of stream.after(state.lastId, read.count, read.limit)) {
    if (meter.add(entry ? streamEntryBytes(entry) : 0)) yield;
    if (entry === undefined) continue;
    if (entries.push(entry) === 1) group.touchConsumer(tx, consumer);
    const { id } = entry;
    const canCount = state.entriesRead !== ENTRIES_READ_UNKNOWN && !hasGapsFrom(stream, id);
    state.entriesRead = canCount ? state.entriesRead + 1 : countEntriesAddedUpTo(stream, id);
    state.lastId = id;
    if (!read.noAck) group.putPending(tx, { id, consumer, deliveredAt: stream.now, deliveries: 1 });
  }
  if (entries.length > 0) group.save(tx);
  return entries;
}

/**
 * Implements XREADGROUP with an id, which redelivers the consumer's pending entries after that id.
 */
export function* redeliverPending(
  tx: Transaction,
  group: ConsumerGroup,
  read: GroupReadRequest & { readonly after: StreamId },
): Steps<StreamEntry[]> {
  const { stream } = group;
  const consumer = group.touchConsumer(tx, read.consumer);
  const start = adjacentStreamId(read.after, 1) ?? highestStreamId;
  const entries: StreamEntry[] = [];
  const range = { start, end: highestStreamId, count: read.count };
  for (const pending of group.pendingIn(range, consumer)) {
    if (pending === undefined) {
      if (read.meter.add(0)) yield;
      continue;
    }
    read.limit.add(consumer.name.length);
    const entry = stream.get(pending.id, read.limit);
    const again = { ...pending, deliveredAt: stream.now, deliveries: pending.deliveries + 1 };
    if (entry.fields !== undefined) group.putPending(tx, again);
    entries.push(entry);
    if (read.meter.add(streamEntryBytes(entry))) yield;
  }
  group.save(tx);
  return entries;
}

/** Implements XACK. Returns the number of entries that were pending. */
export function* acknowledgeEntries(
  tx: Transaction,
  group: ConsumerGroup,
  ids: Iterable<StreamId>,
): Steps<number> {
  const count = yield* countInSteps(ids, (id) => group.deletePending(tx, id));
  if (count > 0) group.save(tx);
  return count;
}

export interface PendingEntriesQuery extends StreamIdRange {
  readonly consumer: Key | undefined;
  readonly minIdleMs: number;
}

/** Implements XPENDING with a range. */
export function* listPendingEntries(
  group: ConsumerGroup,
  range: PendingEntriesQuery,
): Steps<PendingEntry[]> {
  const consumer = range.consumer === undefined ? undefined : group.consumer(range.consumer);
  if (range.count <= 0 || consumer?.name !== range.consumer) return [];
  const limit = new ResultSizeLimiter();
  const meter = new StepMeter();
  const found: PendingEntry[] = [];
  for (const entry of group.pendingIn({ ...range, count: fullStreamIdRange.count }, consumer)) {
    if (meter.add(entry?.consumer.length ?? 0)) yield;
    if (entry === undefined || pendingEntryIdleMs(group, entry) < range.minIdleMs) continue;
    limit.add(entry.consumer.length);
    if (found.push(entry) === range.count) break;
  }
  return found;
}

export function pendingEntryIdleMs({ stream }: ConsumerGroup, entry: PendingEntry): number {
  return Math.max(0, stream.now - entry.deliveredAt);
}

export interface StreamClaimOptions {
  readonly consumer: Key;
  readonly minIdleMs: number;
  /** The JUSTID option: the claim does not increase the delivery count. */
  readonly justIds: boolean;
  /** The FORCE option: entries are claimed even if they are not pending. */
  readonly force?: boolean;
  /** Overrides for the delivery time and count. Negative values and future times are ignored. */
  readonly deliveredAt?: number;
  readonly deliveries?: number;
}

/**
 * Implements XCLAIM and returns the claimed ids. The group advances to `lastId` if that is higher.
 */
export function* claimEntries(
  tx: Transaction,
  group: ConsumerGroup,
  claim: StreamClaimOptions & { readonly ids: readonly StreamId[]; readonly lastId: StreamId },
): Steps<StreamId[]> {
  const { state } = group;
  const { pending, lastId } = state;
  if (claim.lastId > lastId) state.lastId = claim.lastId;
  const claimed: StreamId[] = [];
  yield* forEachInSteps(claim.ids, (id) => {
    if (claimOne(tx, group, { id, claim }) === "claimed") claimed.push(id);
    return CLAIM_WORK_BYTES;
  });
  if (claimed.length > 0 || state.pending !== pending || state.lastId !== lastId) group.save(tx);
  return claimed;
}

export interface IdleEntriesClaim extends StreamClaimOptions {
  readonly start: StreamId;
  readonly count: number;
}

/** Implements XAUTOCLAIM. `next` is where to continue, or 0-0 at the end. */
export function* claimIdleEntries(
  tx: Transaction,
  group: ConsumerGroup,
  claim: IdleEntriesClaim,
): Steps<{ readonly next: StreamId; readonly claimed: StreamId[]; readonly deleted: StreamId[] }> {
  const claimed: StreamId[] = [];
  const deleted: StreamId[] = [];
  const meter = new StepMeter();
  let next = lowestStreamId;
  let attempts = claim.count * ATTEMPTS_PER_ENTRY;
  for (const entry of group.pendingIn({ ...fullStreamIdRange, start: claim.start })) {
    if (entry === undefined) {
      if (meter.add(0)) yield;
      continue;
    }
    const { id } = entry;
    if (attempts-- === 0 || claimed.length + deleted.length === claim.count) {
      next = id;
      break;
    }
    if (pendingEntryIdleMs(group, entry) >= claim.minIdleMs || !group.stream.has(id))
      (claimOne(tx, group, { id, claim }) === "claimed" ? claimed : deleted).push(id);
    if (meter.add(CLAIM_WORK_BYTES)) yield;
  }
  if (claimed.length + deleted.length > 0) group.save(tx);
  return { next, claimed, deleted };
}

function claimOne(
  tx: Transaction,
  group: ConsumerGroup,
  { id, claim }: { readonly id: StreamId; readonly claim: StreamClaimOptions },
): "claimed" | "deleted" | "skipped" {
  const { stream } = group;
  if (!stream.has(id)) return group.deletePending(tx, id) ? "deleted" : "skipped";
  const before = group.pending(id);
  if (before ? pendingEntryIdleMs(group, before) < claim.minIdleMs : claim.force !== true)
    return "skipped";
  const { consumer, deliveredAt = -1, deliveries = -1 } = claim;
  group.touchConsumer(tx, consumer);
  group.putPending(tx, {
    id,
    consumer,
    deliveredAt: deliveredAt < 0 ? stream.now : Math.min(deliveredAt, stream.now),
    deliveries: deliveries < 0 ? (before?.deliveries ?? 1) + (claim.justIds ? 0 : 1) : deliveries,
  });
  return "claimed";
}

/** Returns how many entries the group has not read; undefined if deletions make that unknown. */
export function consumerGroupLag({ stream, state }: ConsumerGroup): number | undefined {
  const { entriesAdded } = stream.state;
  if (entriesAdded === 0) return 0;
  const isCounted =
    state.entriesRead !== ENTRIES_READ_UNKNOWN && !hasGapsFrom(stream, state.lastId);
  const read = isCounted ? state.entriesRead : countEntriesAddedUpTo(stream, state.lastId);
  return read === ENTRIES_READ_UNKNOWN ? undefined : entriesAdded - read;
}

export interface StreamCounters {
  readonly length: number;
  readonly state: Pick<StreamState, "firstId" | "lastId" | "maxDeletedId" | "entriesAdded">;
}

/** Returns whether XDEL may have removed an entry at or after the id. */
function hasGapsFrom({ length, state }: StreamCounters, id: StreamId): boolean {
  return length > 0 && state.maxDeletedId >= state.firstId && state.maxDeletedId >= id;
}

/**
 * Returns the number of entries ever added up to `id`, or ENTRIES_READ_UNKNOWN if `id` is not at an
 * end of the stream.
 */
export function countEntriesAddedUpTo(stream: StreamCounters, id: StreamId): number {
  const { entriesAdded, firstId, lastId } = stream.state;
  if (id > lastId) return ENTRIES_READ_UNKNOWN;
  if (id === lastId || stream.length === 0) return entriesAdded;
  if (id > firstId || hasGapsFrom(stream, firstId)) return ENTRIES_READ_UNKNOWN;
  return entriesAdded - stream.length + (id === firstId ? 1 : 0);
}
