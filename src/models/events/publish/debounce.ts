/**
 * Computes the due time of an event that replaces others, for debouncing and throttling.
 *
 * The state that the next replacement needs is appended to the stored Event message, in fields that
 * the proto file does not declare. So the state moves and is deleted with the event, and needs no
 * extra rows.
 *
 *   100  the time at which the first event of this series of replacements was published
 *   101  the real due time of a successor (waiting-replacement-tracker.ts), which is stored as due at WAITING_REPLACEMENT_DUE_TIME
 */
import { writeVarint } from "../../../base/protobuf.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { isUnfinished } from "../changes/event-state.ts";
import { FiredEventStateReader } from "../changes/fired-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery } from "../groups/group.ts";
import type { EventList } from "../messages/event-list.ts";
import { ProtobufFieldReader } from "../messages/field-reader.ts";
import { INDEFINITE_DUE_TIME, SCHEDULE_TS } from "../messages/schedule-time.ts";
import { findDueSpan, findDueSpanStartingAt } from "../topics/due-index.ts";
import type { DueSpan } from "../topics/due-span.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import { RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { INTENDED_AT, WAITING_REPLACEMENT_DUE_TIME } from "../topics/successors.ts";

const SINCE = 100;
/** The tag of an event in a PublishBatchRequest. */
const EVENT_TAG = 0x0a;
/** An upper bound for that tag, the event's length and three fields with times. */
const ADDED_BYTES_MAX = 48;

const fieldReader = new ProtobufFieldReader();

/** The publish options that control debouncing. See PublishOptions. */
export interface DebounceOptions {
  readonly replace?: boolean | "unless-running";
  readonly maxWaitMs?: number;
  readonly keepTime?: boolean;
}

/** An unfinished event with the id that is being published. */
export interface UnfinishedSameIdEvent extends EventLocation {
  /**
   * The delivery, if a consumer holds the event. Its handler is running or may start at any moment.
   */
  readonly holder: Delivery | undefined;
  /**
   * Whether the groups have made an attempt, which ends the wait that `at` and `since` describe. All
   * that are consuming must have, because a new wait would take the event from a slower one.
   */
  readonly wasAttempted: boolean;
  readonly isSuccessor: boolean;
  readonly at: number;
  readonly since: number;
}

/** The pending events that a draft has cancelled ahead of a debounced publish, by id. */
export interface DraftedPredecessors {
  get(id: string): UnfinishedSameIdEvent[];
}

export function isDebounced({ replace, maxWaitMs, keepTime }: DebounceOptions): boolean {
  return replace === "unless-running" || maxWaitMs !== undefined || keepTime === true;
}

/** Reads the events that a publish may replace. It is valid until an event is changed. */
export class SameIdEventReader {
  readonly #view: ReadView;
  readonly #states: FiredEventStateReader;
  readonly #blocks = new RecentBlocks();
  /** Events that were published together usually share a span, which saves a search for each. */
  readonly #lastSpans = new Map<Partition, DueSpan>();
  readonly #isConsuming: (topicId: number, groupId: number) => boolean;

  constructor(
    view: ReadView,
    open: Iterable<Delivery>,
    isConsuming: (topicId: number, groupId: number) => boolean = () => true,
  ) {
    this.#view = view;
    this.#isConsuming = isConsuming;
    this.#states = new FiredEventStateReader(view, open);
  }

  readUnfinished(locations: readonly EventLocation[]): UnfinishedSameIdEvent[] {
    const states = this.#states;
    const events: UnfinishedSameIdEvent[] = [];
    for (const location of locations) {
      const { partition, offset } = location;
      const stored = storedEventIn(this.#blocks.find(this.#view, partition, offset), offset);
      if (stored === undefined) continue;
      if (this.#isPending(location, stored.due)) {
        events.push(predecessorOf(location, stored));
        continue;
      }
      const fired = states.find(location);
      if (!isUnfinished(states.combinedState(fired))) continue;
      const groups = [...partition.positions].filter(({ ephemeral }) => !ephemeral);
      const [holder] = groups.flatMap((group) => states.holderOf(group, offset) ?? []);
      const behind = groups.filter((group) => states.stateInGroup(group, fired) === "ready");
      const wasAttempted =
        behind.length < groups.length &&
        !behind.some(({ groupId }) => this.#isConsuming(partition.topic.id, groupId));
      events.push({ ...predecessorOf(location, stored), holder, wasAttempted });
    }
    return events;
  }

  #isPending(location: EventLocation, due: number): boolean {
    if (this.#states.hasJustFound(location)) return false;
    const { partition, offset } = location;
    const last = this.#lastSpans.get(partition);
    if (last?.due === due && offset >= last.offset && offset < last.offset + last.count)
      return true;
    const event = { due, offset };
    const span =
      (last?.count === 1 ? findDueSpanStartingAt(this.#view, partition, event) : undefined) ??
      findDueSpan(this.#view, partition, event);
    if (span !== undefined) this.#lastSpans.set(partition, span);
    return span !== undefined;
  }
}

/** Describes an event that has not been delivered. */
export function predecessorOf(
  { partition, offset }: EventLocation,
  stored: StoredEventBytes,
): UnfinishedSameIdEvent {
  const { since, at, isSuccessor } = timesOf(stored);
  return { partition, offset, since, at, isSuccessor, holder: undefined, wasAttempted: false };
}

export interface DebouncedTimes {
  readonly since: number;
  /** The intended due time. */
  readonly at: number;
  /** Whether the event must wait for a running one, and so is stored with a placeholder time. */
  readonly isSuccessor: boolean;
}

/** Applies the debounce options to an event whose own schedule time is `at`. */
export function debouncedTimes(
  at: number,
  predecessors: readonly UnfinishedSameIdEvent[],
  { replace, maxWaitMs = Infinity, keepTime, now }: DebounceOptions & { readonly now: number },
): DebouncedTimes {
  let since = now;
  let kept: number | undefined;
  let isHeld = false;
  for (const each of predecessors) {
    if (each.holder !== undefined) isHeld = true;
    // The times of a delivered event have passed, so they would make every replacement due at once.
    if (each.holder !== undefined || each.wasAttempted) continue;
    since = Math.min(since, each.since);
    if (keepTime === true) kept ??= each.at;
  }
  const isSuccessor = isHeld && replace === "unless-running";
  return { since, at: Math.min(kept ?? at, since + maxWaitMs), isSuccessor };
}

/** Encodes the events with their times as a PublishBatchRequest. One without times stays empty. */
export function encodeDebouncedBatch(
  list: EventList,
  times: readonly (DebouncedTimes | undefined)[],
): Buffer {
  const lengthOf = (item: number) => (list.end[item] as number) - (list.start[item] as number);
  let bytesMax = 0;
  for (let item = 0; item < list.count; item++) bytesMax += lengthOf(item) + ADDED_BYTES_MAX;
  const out = Buffer.allocUnsafe(bytesMax);
  const fields = Buffer.allocUnsafe(ADDED_BYTES_MAX);
  let end = 0;
  for (let item = 0; item < list.count; item++) {
    const own = times[item];
    const length = own === undefined ? 0 : lengthOf(item);
    const added = own === undefined ? 0 : writeTimes(fields, own);
    end = writeVarint(out, writeVarint(out, end, EVENT_TAG), length + added);
    const start = list.start[item] as number;
    end += list.bytes.copy(out, end, start, start + length);
    for (let at = 0; at < added; at++) out[end++] = fields[at] as number;
  }
  return out.subarray(0, end);
}

/** Returns the number of written bytes. The last value of a field counts. */
function writeTimes(into: Buffer, { since, at, isSuccessor }: DebouncedTimes): number {
  let end = writeVarint(into, writeVarint(into, 0, SINCE << 3), since);
  end = writeVarint(into, writeVarint(into, end, INTENDED_AT << 3), at);
  const due = isSuccessor ? WAITING_REPLACEMENT_DUE_TIME : at;
  return writeVarint(into, writeVarint(into, end, SCHEDULE_TS << 3), due);
}

function timesOf({ bytes, start, end, createdAt, due }: StoredEventBytes) {
  const times = { since: createdAt, at: due, isSuccessor: false };
  const reader = fieldReader.over(bytes, start, end);
  while (reader.next()) {
    // Ignore values that are not valid times. The debounce fields are internal, but a gRPC client
    // could send fields with the same numbers.
    const { field, wireType, varint } = reader;
    if (wireType !== 0 || !(varint >= 1 && varint <= INDEFINITE_DUE_TIME)) continue;
    if (field === SINCE) times.since = varint;
    if (field !== INTENDED_AT || due !== WAITING_REPLACEMENT_DUE_TIME) continue;
    times.at = varint;
    times.isSuccessor = true;
  }
  return times;
}
