/**
 * Searches for events that match a filter. A page has as many as are found within the time budget.
 */
import type { EventState } from "../../models/events/changes/event-state.ts";
import { findEventsById } from "../../models/events/dedup/find-event.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { inspectStoredEvent } from "../../models/events/monitor/event-inspection.ts";
import { cursorSortKey, scanEventSlice } from "../../models/events/monitor/event-scan.ts";
import type {
  EventScanQuery,
  EventScanMatch,
  ScanCursor,
  EventScanProgress,
} from "../../models/events/monitor/event-scan.ts";
import {
  estimateEventResponseBytes,
  PageByteBudget,
} from "../../models/events/topics/page-size.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { resolvePageLimit } from "../common/page.ts";
import type { Page, StoredEvent } from "../events/events-api.ts";
import { TimeBudget } from "./budget.ts";
import type { MonitorDependencies } from "./budget.ts";
import { buildEventScan } from "./filter.ts";
import type { EventFilter } from "./filter.ts";
import {
  areBoundedIntegers,
  decodePageToken,
  pageTokenFieldLimits,
  encodePageToken,
} from "./page-token.ts";

export interface PageQuery {
  readonly limit?: number | undefined;
  readonly after?: string | undefined;
  /** Payloads are truncated to this many bytes. */
  readonly payloadBytesMax?: number | undefined;
}

export interface SearchQuery extends EventFilter, PageQuery {
  readonly order?: "oldest" | "newest" | "any" | undefined;
}

export interface SearchPage<Item> extends Page<Item> {
  /** The number of events examined for this page. */
  readonly scanned: number;
  /** False if time ran out before the page was full. The search can be continued with `next`. */
  readonly complete: boolean;
}

/** An event whose payload may be truncated. `payloadBytes` is its full length. */
export type WithPayloadSize<Event> = Event & { readonly payloadBytes: number };

interface EventWithState extends StoredEvent {
  readonly state: EventState;
  readonly dueAt: number;
}

export type FoundEvent = WithPayloadSize<EventWithState>;

/** Collects the items of a page up to its count and size limits. */
export class SearchPageBuilder<Event extends StoredEvent> {
  readonly items: WithPayloadSize<Event>[] = [];
  isFull = false;
  readonly #byteBudget = new PageByteBudget();
  readonly #limit: number;
  readonly #payloadBytesMax: number;

  constructor({ limit, payloadBytesMax = Infinity }: PageQuery) {
    this.#limit = resolvePageLimit(limit);
    this.#payloadBytesMax = payloadBytesMax;
  }

  /** Adds an event. Returns false if the page is full. */
  add(event: Event, moreBytes = 0): boolean {
    // The payload is copied because a view would keep its whole block in memory.
    const payload = Buffer.from(event.payload.subarray(0, this.#payloadBytesMax));
    const item = { ...event, payload, payloadBytes: event.payload.length };
    const isTaken =
      this.items.length < this.#limit &&
      this.#byteBudget.take(estimateEventResponseBytes(item) + moreBytes);
    if (isTaken) this.items.push(item);
    else this.isFull = true;
    return isTaken;
  }

  get hasLimit(): boolean {
    return this.items.length >= this.#limit;
  }
}

type Position = readonly [topic: string, ...cursor: ScanCursor];

/** Searches `topics` one at a time. They must be sorted by name. */
export async function searchEvents(
  deps: MonitorDependencies,
  topics: readonly Topic[],
  query: SearchQuery & { readonly onFound?: (nextCursor: ScanCursor) => unknown },
): Promise<SearchPage<FoundEvent>> {
  const { shard, model } = deps;
  const page = new SearchPageBuilder<EventWithState>(query);
  const [firstTopic, ...firstCursor] =
    query.after === undefined ? (["", 0] as const) : decodePageToken(query.after, isPosition);
  const budget = new TimeBudget(deps);
  const take = (found: EventScanMatch, nextCursor: ScanCursor): boolean => {
    const isTaken = page.add(foundEvent(found));
    if (isTaken) query.onFound?.(nextCursor);
    return isTaken;
  };
  let scanned = 0;
  let isInTime = true;
  for (const topic of topics.filter(({ name }) => name >= firstTopic)) {
    const scan = buildEventScan(model, topic, { ...query, order: query.order ?? "oldest" });
    if (scan === undefined) continue;
    let cursor: ScanCursor | undefined = topic.name === firstTopic ? firstCursor : [0];
    while (cursor !== undefined && model.catalog.byId(topic.id) === topic) {
      if (page.isFull || page.hasLimit || !isInTime) {
        const next = encodePageToken([topic.name, ...cursor]);
        return { items: page.items, next, scanned, complete: page.isFull || page.hasLimit };
      }
      const known: EventScanProgress | false =
        cursor.length === 1 && cursor[0] === 0 && findByIndex(deps, scan, { id: query.id, page });
      const slice: EventScanProgress =
        known || scanEventSlice(shard.tip, scan, { open: model.dispatcher.open, cursor, take });
      scanned += slice.scanned;
      cursor = slice.next;
      isInTime = await budget.mayContinue();
    }
  }
  return { items: page.items, scanned, complete: true };
}

/** A position in the search of a divided topic. `rank` orders positions across shards. */
export interface CrossShardSearchPosition {
  readonly rank: string;
  readonly token: string;
}

/** The search results from one shard's partitions of a divided topic. */
export interface ShardSearchPage extends SearchPage<FoundEvent> {
  /** The position after each item, or undefined if the item came from the id index. */
  readonly places: readonly CrossShardSearchPosition[] | undefined;
  /** The position that `next` refers to. */
  readonly end: CrossShardSearchPosition | undefined;
}

export async function searchLocalPartitions(
  deps: MonitorDependencies,
  topic: Topic,
  query: SearchQuery,
): Promise<ShardSearchPage> {
  const cursors: ScanCursor[] = [];
  const onFound = (cursor: ScanCursor): number => cursors.push(cursor);
  const page = await searchEvents(deps, [topic], { ...query, onFound });
  const scan = buildEventScan(deps.model, topic, { ...query, order: query.order ?? "oldest" });
  const ranked = (cursor: ScanCursor): CrossShardSearchPosition => {
    const rank = scan === undefined ? "" : cursorSortKey(scan, cursor);
    return { rank, token: encodePageToken([topic.name, ...cursor]) };
  };
  const [, ...next] = page.next === undefined ? [] : decodePageToken(page.next, isPosition);
  const positions = cursors.length === page.items.length ? cursors.map(ranked) : undefined;
  return { ...page, places: positions, end: next.length === 0 ? undefined : ranked(next) };
}

/**
 * Looks up an exact id in the index. Returns false if that is inconclusive and a scan is needed.
 */
function findByIndex(
  { shard: { tip, now }, model, clock }: MonitorDependencies,
  scan: EventScanQuery,
  {
    id,
    page,
  }: { readonly id: string | undefined; readonly page: SearchPageBuilder<EventWithState> },
): EventScanProgress | false {
  if (id === undefined) return false;
  const { topic, groups, group, states, from, to, matches } = scan;
  const { places, hasMore } = findEventsById({ tip, view: tip }, model.dedup.index, { topic, id });
  const mayBeForgotten = places.length === 0 && topic.createdAt + topic.settings.dedupTtlMs <= now;
  if (hasMore || mayBeForgotten || places.length > 1) return false;
  const [place] = places;
  const found =
    place && inspectStoredEvent(tip, place, { groups, open: model.dispatcher.open, clock });
  const over = { scanned: places.length, next: undefined };
  if (found === undefined || found.dueAt < from || found.dueAt >= to) return over;
  const own = found.groups.find((each) => each.group === group?.name);
  const state = group === undefined ? found.state : own?.state;
  if (state === undefined || !states.has(state)) return over;
  if (matches?.(found.bytes, 0, found.bytes.length) === false) return over;
  return page.add({ ...found.event, state, dueAt: found.dueAt }) ? over : { scanned: 0, next: [0] };
}

function foundEvent({ event, state }: EventScanMatch): EventWithState {
  const { bytes, start, end, partition, offset, createdAt, due } = event;
  const source = {
    bytes: bytes.subarray(start, end),
    partition: partition.number,
    offset,
    createdAt,
  };
  return { ...decodeEvent(source), state, dueAt: due };
}

function isPosition(value: unknown): value is Position {
  if (!Array.isArray(value) || value.length > 3) return false;
  const [topic, walk, place] = value as readonly unknown[];
  if (typeof topic !== "string" || !areBoundedIntegers([walk], [8])) return false;
  const { time, partition } = pageTokenFieldLimits;
  if (typeof place === "string") return place.length <= 2048 && !/[^\0-\xff]/.test(place);
  return value.length === 2 || areBoundedIntegers(place, [time, partition, time]);
}
