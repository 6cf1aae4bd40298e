/**
 * Finds the events that match a selector and may be unfinished: pending events, fired events that
 * some group has not finished, and retries (whose block retention may have removed).
 *
 * Ids are looked up in the dedup index; a prefix or tags need a scan. A search is a generator that
 * often yields undefined as a pause. At each pause the caller yields to the event loop or, inside a
 * transaction, continues immediately. An event may be found twice.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { RecentBlocks } from "../topics/lookup.ts";
import { findEventsById } from "../dedup/find-event.ts";
import { firstFiredSequence, readFiredLog } from "../topics/fired-log.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import { matchEventsAtOffsets, scanPendingEvents } from "./pending-scan.ts";
import type { MatchingOffsets } from "./pending-scan.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import { idMatcher } from "./select.ts";
import type { EventMatcher, EventSelection } from "./select.ts";
import type { Topic } from "../topics/topic.ts";

/** The number of ids that a search looks up before it lets the event loop run. */
const IDS_PER_STEP = 256;
/** The number of fired events that a search collects before it lets the event loop run. */
const FIRED_PER_STEP = 2048;
/** The number of retries that a search examines before it lets the event loop run. */
const RETRIES_PER_STEP = 1024;

/** The views that a search reads: `tip` (the newest state) for id lookups, `view` for scans. */
export interface EventSearchReadViews {
  readonly tip: ReadView;
  readonly view: ReadView;
}

export type EventSearchGenerator = Generator<MatchingOffsets | undefined, void>;

export interface EventSearchRequest {
  readonly topic: Topic;
  readonly selection: EventSelection;
  /** The search adds each requested id that it does not find to this set. */
  readonly unknown: Set<string>;
  /** The search adds the id of each event that it finds in the tip, by partition and offset. */
  readonly foundIds?: Map<Partition, Map<number, string>>;
  /** The lookup of ids leaves out these events, which were published while it paused. */
  readonly isTooNew?: (location: EventLocation, id: string) => boolean;
}

type WantedIds = Omit<EventSearchRequest, "selection"> & { readonly ids: ReadonlySet<string> };

/** Returns a search for the selected events of the topic. */
export function searchEvents(
  views: EventSearchReadViews,
  index: DedupIndex,
  wanted: EventSearchRequest,
): EventSearchGenerator {
  const { selection, ...rest } = wanted;
  if (selection.kind === "matching") return searchAll(views.view, wanted.topic, selection.matches);
  return searchIds(views, index, { ...rest, ids: selection.ids });
}

/**
 * Scans for ids that were published so often that the dedup index does not list all of their events
 * (see `IdLookupResult`).
 */
export function* searchRepeatedIds(
  view: ReadView,
  topic: Topic,
  ids: ReadonlySet<string>,
): EventSearchGenerator {
  if (ids.size > 0) yield* searchAll(view, topic, idMatcher(ids));
}

function* searchIds(
  views: EventSearchReadViews,
  index: DedupIndex,
  wanted: WantedIds,
): EventSearchGenerator {
  const often = new Set<string>();
  yield* lookUpIds(views.tip, index, { ...wanted, often });
  yield* searchRepeatedIds(views.view, wanted.topic, often);
}

/** Finds ids in the dedup index. The ids that need searchRepeatedIds() are added to `often`. */
export function* lookUpIds(
  tip: ReadView,
  index: DedupIndex,
  wanted: WantedIds & { readonly often: Set<string> },
): EventSearchGenerator {
  const { topic, ids, unknown, often, foundIds, isTooNew } = wanted;
  const found = new Map<Partition, OffsetSet>();
  let looked = 0;
  let blocks = new RecentBlocks();
  for (const id of ids) {
    // Read the newest state, so that an id is found even before its publish is durable.
    const known = findEventsById({ tip, view: tip, blocks }, index, { topic, id });
    const locations = known.hasMore ? [] : known.places.filter((it) => isTooNew?.(it, id) !== true);
    if (known.hasMore) often.add(id);
    else if (locations.length === 0) unknown.add(id);
    for (const { partition, offset } of locations) {
      let offsets = found.get(partition);
      if (offsets === undefined) found.set(partition, (offsets = new OffsetSet()));
      offsets.add(offset, 1);
      if (foundIds) getOrCreate(foundIds, partition, () => new Map()).set(offset, id);
    }
    if (++looked % IDS_PER_STEP !== 0) continue;
    yield undefined;
    blocks = new RecentBlocks();
  }
  // Yield the events in offset order, so that each block is read and written once.
  for (const [partition, offsets] of found) yield* offsetsInBatches(partition, offsets);
}

function* searchAll(view: ReadView, topic: Topic, matches: EventMatcher): EventSearchGenerator {
  for (const partition of topic.partitions) {
    yield* scanPendingEvents(view, partition, matches);
    // An event that is found again after its change would be counted as finished.
    const found = new OffsetSet();
    yield* withoutRepeats(scanFired(view, unsettledRange(view, partition), matches), found);
    yield* withoutRepeats(scanRetries(view, { partition }, matches), found);
  }
}

function* withoutRepeats(search: EventSearchGenerator, found: OffsetSet): EventSearchGenerator {
  for (const step of search) {
    const offsets = step?.offsets.filter((offset) => found.next(offset) !== offset) ?? [];
    for (const offset of offsets) found.add(offset, 1);
    yield step && { partition: step.partition, offsets };
  }
}

/** The sequence numbers [from, to) in a partition's fired log. */
export interface FiredRange {
  readonly partition: Partition;
  readonly from: number;
  readonly to: number;
}

/**
 * Returns the fired events that some consumer group may not have finished. If the topic has no
 * permanent group, these are all fired events.
 */
export function unsettledRange(view: ReadView, partition: Partition): FiredRange {
  let from = Number.POSITIVE_INFINITY;
  for (const group of partition.positions) {
    if (group.ephemeral) continue;
    // Since the view was taken, the group may have moved events to rows that the view lacks.
    const stored = group.settledSequenceIn(view) ?? firstFiredSequence(view, partition);
    from = Math.min(from, stored, group.settledSequence);
  }
  if (from === Number.POSITIVE_INFINITY) from = firstFiredSequence(view, partition);
  return { partition, from, to: partition.nextSequence };
}

export function* scanFired(
  view: ReadView,
  { partition, from: first, to }: FiredRange,
  matches: EventMatcher,
): EventSearchGenerator {
  let from = first;
  while (from < to) {
    const offsets = new OffsetSet();
    while (from < to && !offsets.isFull) {
      const spans = readFiredLog(view, partition, { from, to, eventsMax: FIRED_PER_STEP });
      for (const { offset, count } of spans) offsets.add(offset, count);
      const last = spans.at(-1);
      from = last === undefined ? to : last.sequence + last.count;
      yield undefined;
    }
    yield* matchEventsAtOffsets(view, partition, { offsets, matches });
  }
}

/** Scans the retries and parked events, and adds the offset of each to `seen`. */
export function* scanRetries(
  view: ReadView,
  { partition, seen }: { readonly partition: Partition; readonly seen?: OffsetSet },
  matches: EventMatcher,
): EventSearchGenerator {
  let examined = 0;
  for (const group of partition.positions) {
    // Collect the matches and yield them in offset order, so that the caller rewrites each block of
    // events only once.
    const offsets = new OffsetSet();
    for (const { offset, value } of group.rowsIn(view)) {
      const { event } = decodeFailedEvent(value);
      const bytes = Buffer.from(event.buffer, event.byteOffset, event.length);
      if (matches(bytes, 0, bytes.length)) offsets.add(offset, 1);
      seen?.add(offset, 1);
      if (++examined % RETRIES_PER_STEP === 0) yield undefined;
    }
    yield* offsetsInBatches(partition, offsets);
  }
}

/** Works like scanRetries() on the newest state, but reads only the rows that were not `seen`. */
export function* scanNewRetries(
  tip: ReadView,
  { partition, seen }: { readonly partition: Partition; readonly seen: OffsetSet },
  matches: EventMatcher,
): EventSearchGenerator {
  const offsets = new OffsetSet();
  let examined = 0;
  for (const group of partition.positions) {
    for (const offset of group.offsetsWithRows()) {
      if (++examined % RETRIES_PER_STEP === 0) yield undefined;
      const event =
        seen.next(offset) === offset ? undefined : group.waitingEvent(tip, offset)?.event;
      if (event !== undefined && matches(asBuffer(event), 0, event.length)) offsets.add(offset, 1);
    }
  }
  yield* offsetsInBatches(partition, offsets);
}

function* offsetsInBatches(partition: Partition, offsets: OffsetSet): EventSearchGenerator {
  for (let offset = offsets.next(0); offset >= 0;) {
    const part: number[] = [];
    for (; offset >= 0 && part.length < IDS_PER_STEP; offset = offsets.next(offset + 1)) {
      part.push(offset);
    }
    yield { partition, offsets: part };
  }
}
