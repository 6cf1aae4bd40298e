/**
 * Finds the events of a topic that match a filter, each event once, in slices of a few
 * milliseconds. It chooses the traversals (event-traversals.ts) that cover the requested states,
 * and checks each visited event. Only a cursor is kept between two slices.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48, KEY_U48_MAX, encodeKeyU8 } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventState } from "../changes/event-state.ts";
import { FiredEventStateReader } from "../changes/fired-states.ts";
import type { FiredEvent } from "../changes/fired-states.ts";
import type { LocationSet } from "../changes/location-set.ts";
import type { EventMatcher } from "../changes/select.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery, Group } from "../groups/group.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { findDueSpan } from "../topics/due-index.ts";
import { RecentBlocks } from "../topics/lookup.ts";
import type { Topic } from "../topics/topic.ts";
import { readVisitedEvent, traverseEvents } from "./event-traversals.ts";
import type { VisitedEvent, EventTraversalKind, TraversalPosition } from "./event-traversals.ts";
import { existingDeadLetterKey, retryOrParkedKey } from "./failed-rows.ts";

/**
 * The work budget of one scanEventSlice() call (a few milliseconds). Examining one event costs 1.
 */
const SLICE_WORK = 4096;
const READ_WORK = 8;
const READ_BYTES_PER_WORK = 1024;
const STATE_WORK = 8;
/**
 * The cost, counted toward SLICE_WORK, of determining an event's state by searching the log of due
 * events (the fired log).
 */
const SEARCHED_STATE_WORK = 100;

export const eventStates = [
  "pending",
  "ready",
  "retrying",
  "running",
  "acknowledged",
  "dead",
] as const satisfies readonly EventState[];

/**
 * The order of a scan. `oldest` and `newest` sort by time, and `any` is the fastest. `life` visits
 * the states in the order in which events pass through them, so that an event that changes state
 * during the scan is not missed.
 */
export type ScanOrder = "oldest" | "newest" | "any" | "life";

export interface EventScanQuery {
  readonly topic: Topic;
  /** The topic's groups, without the ephemeral groups. */
  readonly groups: readonly Group[];
  /** The group to which `states` refers, or undefined for the combined state of all groups. */
  readonly group: Group | undefined;
  readonly states: ReadonlySet<EventState>;
  readonly from: number;
  readonly to: number;
  readonly matches: EventMatcher | undefined;
  readonly order: ScanOrder;
}

/**
 * Where a scan continues: the index of its current traversal (see EventTraversalKind), and the
 * position within it.
 */
export type ScanCursor = readonly [walk: number, place?: TraversalPosition];

export interface EventScanMatch {
  readonly event: VisitedEvent;
  readonly state: EventState;
}

export interface EventScanProgress {
  /** The number of events that were examined. */
  readonly scanned: number;
  /** The cursor for the next scanEventSlice() call, or undefined if the scan is complete. */
  readonly next: ScanCursor | undefined;
}

export interface EventScanSliceRequest {
  /** The deliveries that consumers currently hold. */
  readonly open: Iterable<Delivery>;
  readonly cursor: ScanCursor;
  /**
   * Receives a match. If it returns false, scanEventSlice() returns, and its next call begins with
   * that event.
   */
  readonly take: (found: EventScanMatch, behind: ScanCursor) => boolean;
}

export function scanEventSlice(
  tip: ReadView,
  scan: EventScanQuery,
  request: EventScanSliceRequest,
): EventScanProgress {
  const walks = walksOf(scan);
  const judge = new ScanFilter(tip, scan, request.open);
  let [number, after] = request.cursor;
  let scanned = 0;
  for (; number < walks.length; number++, after = undefined) {
    const name = walks[number] as EventTraversalKind;
    const { topic, from, to } = scan;
    for (const step of traverseEvents(tip, name, {
      topic,
      from,
      to,
      after,
      reverse: scan.order === "newest",
    })) {
      const { event, readBytes } = step;
      const found = event && judge.find(name, event);
      if (found !== undefined && !request.take(found, [number, step.place]))
        return { scanned, next: cursorOf(number, after) };
      after = step.place;
      if (event !== undefined) scanned++;
      judge.work += 1 + (readBytes === 0 ? 0 : READ_WORK + readBytes / READ_BYTES_PER_WORK);
      if (judge.work >= SLICE_WORK) return { scanned, next: [number, after] };
    }
  }
  return { scanned, next: undefined };
}

export interface LocationScanRequest extends Pick<EventScanSliceRequest, "open"> {
  readonly locations: LocationSet;
  /** Receives a match. If it returns false, scanLocations() returns. */
  readonly take: (found: EventScanMatch) => boolean;
}

/**
 * Works like scanEventSlice() for the events at the given locations, and deletes the locations that
 * do not match. Returns whether it has examined all.
 */
export function scanLocations(
  tip: ReadView,
  scan: EventScanQuery,
  { open, locations, take }: LocationScanRequest,
): boolean {
  const matcher = createLocationMatcher(tip, scan, open);
  for (const location of locations) {
    if (matcher.isSliceOver()) return false;
    const found = matcher.find(location);
    if (found === undefined) locations.delete(location);
    else if (!take(found)) return false;
  }
  return true;
}

export interface LocationMatcher {
  /** Returns the event at the location if it matches the scan. */
  find(location: EventLocation): EventScanMatch | undefined;
  isSliceOver(): boolean;
}

export function createLocationMatcher(
  tip: ReadView,
  scan: EventScanQuery,
  open: Iterable<Delivery>,
): LocationMatcher {
  const judge = new ScanFilter(tip, scan, open);
  const blocks = new RecentBlocks();
  return {
    find: (location) => {
      judge.work++;
      const block = blocks.find(tip, location.partition, location.offset);
      const event = block && readVisitedEvent(block, { ...location, fired: undefined });
      return event && judge.findInAnyState(event);
    },
    isSliceOver: () => judge.work >= SLICE_WORK || blocks.isSliceOver,
  };
}

/** Returns a string for the cursor, such that the strings sort in the order of the scan. */
export function cursorSortKey(scan: EventScanQuery, [number, place]: ScanCursor): string {
  if (typeof place !== "object") return encodeKeyU8(number) + (place ?? "");
  const isBlocks = walksOf(scan)[number] === "blocks";
  const isReverse = scan.order === "newest" && !isBlocks;
  const parts = place.map((value, at) => {
    return encodeKeyU48(isReverse || (isBlocks && at === 2) ? KEY_U48_MAX - value : value);
  });
  return encodeKeyU8(number) + parts.join("");
}

function cursorOf(number: number, after: TraversalPosition | undefined): ScanCursor {
  return after === undefined ? [number] : [number, after];
}

function walksOf({
  states,
  order,
  matches,
  from,
  to,
}: EventScanQuery): readonly EventTraversalKind[] {
  const wants = (...any: readonly EventState[]): boolean => any.some((each) => states.has(each));
  const when = (is: boolean, ...names: readonly EventTraversalKind[]) => (is ? names : []);
  // Scan block by block instead of in time order only with a content filter, or for a bulk change,
  // which would otherwise rewrite a block once for each event. Blocks do not record event states,
  // so each match needs a lookup, which is slow if many events match.
  const isEverything = order === "life" && from === 0 && to > KEY_U48_MAX;
  const byBlocks = isEverything || (matches !== undefined && (order === "any" || order === "life"));
  if (wants("acknowledged")) {
    const timed = ["fired", ...when(wants("pending"), "pending")] as const;
    const stored = byBlocks
      ? (["blocks"] as const)
      : order === "newest"
        ? timed.toReversed()
        : timed;
    // Also visit the retry, parked and dead letter rows. They hold the only copy of an event that
    // retention removed, or that was cancelled or rescheduled while it was a dead letter in another
    // group. Once such a dead letter is redriven, the copy is in a retry row.
    return [...stored, "retries", "parked", ...when(wants("dead"), "dead")];
  }
  const pending = when(wants("pending"), byBlocks ? "blocks" : "pending");
  const unsettled = when(wants("ready", "running"), "unsettled");
  const rows = [
    ...when(wants("ready", "retrying", "running"), "parked", "retries"),
    ...when(wants("dead"), "dead"),
  ];
  return order === "oldest"
    ? [...rows, ...unsettled, ...pending]
    : [...pending, ...unsettled, ...rows];
}

/**
 * Decides whether a visited event matches, and reports it only once even if several traversals
 * visit it.
 */
class ScanFilter {
  work = 0;
  readonly #tip: ReadView;
  readonly #scan: EventScanQuery;
  readonly #states: FiredEventStateReader;
  /**
   * Whether the scan visits every event that is stored in a block. To avoid duplicates, a copy in a
   * retry, parked or dead letter row is then reported only if the event was removed from its block.
   */
  readonly #meetsAll: boolean;

  constructor(tip: ReadView, scan: EventScanQuery, open: Iterable<Delivery>) {
    this.#tip = tip;
    this.#scan = scan;
    this.#states = new FiredEventStateReader(tip, open);
    this.#meetsAll = scan.states.has("acknowledged");
  }

  find(name: EventTraversalKind, event: VisitedEvent): EventScanMatch | undefined {
    const { matches, states } = this.#scan;
    if (matches !== undefined && !matches(event.bytes, event.start, event.end)) return undefined;
    const state = this.#stateOn(name, event);
    return state !== undefined && states.has(state) ? { event, state } : undefined;
  }

  /** Works like find() for an event in a block that no traversal has visited. */
  findInAnyState(event: VisitedEvent): EventScanMatch | undefined {
    const { matches, states, from, to } = this.#scan;
    if (event.due < from || event.due >= to) return undefined;
    if (matches !== undefined && !matches(event.bytes, event.start, event.end)) return undefined;
    this.work += STATE_WORK;
    const isPending = findDueSpan(this.#tip, event.partition, event) !== undefined;
    const state = isPending ? "pending" : this.#stateOf(this.#states.find(event));
    return state !== undefined && states.has(state) ? { event, state } : undefined;
  }

  /** Returns the event's state, or undefined if a traversal other than `name` reports the event. */
  #stateOn(name: EventTraversalKind, event: VisitedEvent): EventState | undefined {
    const { partition, offset, due, block, fired } = event;
    if (name === "pending") return "pending";
    if (name === "blocks") {
      if (due >= partition.nextDue) {
        this.work += STATE_WORK;
        if (findDueSpan(this.#tip, partition, event) !== undefined) return "pending";
      }
      if (!this.#meetsAll) return undefined;
      this.work += SEARCHED_STATE_WORK;
      return this.#stateOf(this.#states.find(event));
    }
    this.work += STATE_WORK;
    if (event.key !== undefined) return this.#stateOfRow(event);
    const state = this.#stateOf({ partition, offset, block, span: fired });
    if (this.#meetsAll) return state;
    return state === "dead" || this.#firstKey(event, retryOrParkedKey) !== undefined
      ? undefined
      : state;
  }

  /**
   * Returns the state of an event found in a retry, parked or dead letter row. If several groups
   * have such a row, only the first reports it.
   */
  #stateOfRow(event: VisitedEvent): EventState | undefined {
    const waiting = this.#firstKey(event, retryOrParkedKey);
    const key =
      waiting ??
      this.#firstKey(event, (at, offset) => existingDeadLetterKey(this.#tip, at, offset));
    if (event.key !== key) return undefined;
    const { partition, offset } = event;
    // Skip the search in the log of due events (the fired log) if there is only one group, whose
    // row already determines the event's state.
    const isAlone = this.#groups.length === 1 && !this.#meetsAll;
    if (!isAlone) this.work += SEARCHED_STATE_WORK;
    const stored = isAlone
      ? { partition, offset, block: undefined, span: undefined }
      : this.#states.find(event);
    if (this.#meetsAll && stored.block !== undefined) return undefined;
    const state = this.#stateOf(stored);
    return waiting !== undefined || this.#meetsAll || state === "dead" ? state : undefined;
  }

  #stateOf(event: FiredEvent): EventState | undefined {
    const { group } = this.#scan;
    if (group === undefined) return this.#states.combinedState(event);
    const at = group.partitions.get(event.partition.number);
    return at && this.#states.stateInGroup(at, event);
  }

  #firstKey(
    { partition, offset }: VisitedEvent,
    keyOf: (at: GroupPartition, offset: number) => Key | undefined,
  ): Key | undefined {
    for (const group of this.#groups) {
      const at = group.partitions.get(partition.number);
      const key = at && keyOf(at, offset);
      if (key !== undefined) return key;
    }
    return undefined;
  }

  get #groups(): readonly Group[] {
    const { group, groups } = this.#scan;
    return group === undefined ? groups : [group];
  }
}
