/**
 * Publishes events that replace others: the same operation cancels all unfinished events with the
 * same id. If a list contains an id several times, its last event wins.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import { encodeBytesField } from "../../../base/protobuf.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Delivery } from "../groups/group.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import type { EventCountsByState } from "../changes/event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { DebounceOptions, DraftedPredecessors } from "./debounce.ts";
import { applyDebounce, isDebounced, predecessorOf, SameIdEventReader } from "./debounce.ts";
import type { PublisherOptions, PublishOutcome } from "./publish.ts";
import { withScheduleTime } from "../messages/schedule-time.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { WaitingReplacementTracker } from "./waiting-replacement-tracker.ts";

export interface ReplacementDependencies {
  readonly catalog: TopicCatalog;
  readonly changes: CancelRescheduleService;
  readonly successors: WaitingReplacementTracker;
  readonly open: Iterable<Delivery>;
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome;
}

export interface ReplacementResult {
  readonly outcome: PublishOutcome;
  /** The number of replaced events in each former state. */
  readonly replaced: EventCountsByState;
}

/** What a draft has cancelled of the events that a publish to one topic replaces. */
export type CancelledByDraft = "all" | DraftedPredecessors;

export interface ReplacementRequest {
  readonly list: EventList;
  /** The namespace of the events' topics. */
  readonly namespaceId: number;
  /** Additional events to replace, as returned by findUnindexedEventsToReplace(). */
  readonly unindexed: readonly EventLocation[];
  readonly debounce?: DebounceOptions;
  readonly drafted?: DraftedPredecessors | undefined;
}

interface LocatedReplacement extends ReplacementRequest {
  readonly listed: readonly ListedEvent[];
  /** For each index in the list, the stored events with the same id. */
  readonly byItem: ReadonlyMap<number, readonly EventLocation[]>;
}

/** The topic and id of an event, and its index in the list. */
interface ListedEvent {
  readonly topic: TopicRef;
  readonly id: string;
  readonly item: number;
}

/**
 * Scans for events to replace whose id was published too often for the dedup index to list them.
 */
export function findUnindexedEventsToReplace(
  { catalog, changes }: ReplacementDependencies,
  list: EventList,
  namespaceId: number,
): Promise<EventLocation[]> | undefined {
  const ids = new Map<string, { readonly topic: TopicRef; readonly ids: string[] }>();
  for (const { topic, id } of eventsOf(list, namespaceId)) {
    const name = JSON.stringify(topic);
    const entry = ids.get(name);
    if (entry === undefined) ids.set(name, { topic, ids: [id] });
    else entry.ids.push(id);
  }
  const searches = [...ids.values()].flatMap((entry) => {
    const topic = catalog.find(entry.topic);
    return (topic && changes.findRepeated(topic, entry.ids)) ?? [];
  });
  return searches.length === 0 ? undefined : Promise.all(searches).then((all) => all.flat());
}

/** Publishes the list, and cancels the unfinished events that have the same ids. */
export function publishReplacingSameIds(
  tx: Transaction,
  deps: ReplacementDependencies,
  events: ReplacementRequest,
): ReplacementResult {
  const { catalog, changes, publish } = deps;
  const { list, namespaceId, unindexed } = events;
  const locations = [...unindexed];
  const last = new Map<string, ListedEvent>();
  const superseded: ListedEvent[] = [];
  const locate = changes.locator(tx);
  const byItem = new Map<number, readonly EventLocation[]>();
  const listed = [...eventsOf(list, namespaceId)];
  for (const event of listed) {
    const name = JSON.stringify([event.topic, event.id]);
    const earlier = last.get(name);
    last.set(name, event);
    if (earlier !== undefined) superseded.push(earlier);
    const topic = catalog.find(event.topic);
    if (topic === undefined) continue;
    const own = locate(topic, event.id);
    byItem.set(event.item, own);
    changes.dropReplaced(tx, topic, { id: event.id, places: own });
    locations.push(...own);
  }
  const { stored, spared } = withDebounce(tx, deps, { ...events, listed, byItem });
  const replaced = changes.cancel(
    tx,
    spared.size === 0 ? locations : locations.filter((it) => !spared.has(locationKey(it))),
  );
  const outcome = publish(tx, stored, { namespaceId, knownIds: "replace" });
  changes.cancel(
    tx,
    superseded.map(({ topic, item }) => ({
      partition: catalog.get(topic).partition(outcome.partition[item] as number),
      offset: outcome.offset[item] as number,
    })),
  );
  return { outcome, replaced };
}

/**
 * Applies the debounce options. Returns the events to store, and the running events that must not
 * be cancelled. Also writes the debounced due times to `events.list`, so that the publish receipts
 * report them.
 */
function withDebounce(tx: Transaction, deps: ReplacementDependencies, events: LocatedReplacement) {
  const { list, listed, debounce = {} } = events;
  const spared = new Set<Key>();
  if (!isDebounced(debounce)) return { stored: list, spared };
  const reader = new SameIdEventReader(tx, deps.open);
  const options = { ...debounce, now: tx.now };
  /** An event keeps the time of an earlier one of the list too. */
  const keptTimes = debounce.keepTime === true ? new Map<string, number>() : undefined;
  const messages = Array.from<Buffer>({ length: list.count }).fill(encodeBytesField(1, ""));
  for (const { topic: ref, id, item } of listed) {
    const topic = deps.catalog.ensure(tx, ref);
    const found = reader.readUnfinished(events.byItem.get(item) ?? []);
    const drafted = events.drafted?.get(id)?.map((each) => predecessorOf(each, each.stored));
    const predecessors = drafted?.concat(found) ?? found;
    const own = list.bytes.subarray(list.start[item], list.end[item]);
    const keptAt = keptTimes?.get(`${topic.id} ${id}`);
    const given = keptAt === undefined ? own : withScheduleTime(own, keptAt);
    const { bytes, at, isSuccessor } = applyDebounce(given, predecessors, options);
    messages[item] = encodeBytesField(1, bytes);
    list.at[item] = at;
    keptTimes?.set(`${topic.id} ${id}`, at);
    if (!isSuccessor) continue;
    for (const each of predecessors) if (each.holder !== undefined) spared.add(locationKey(each));
    tx.onApplied(() => deps.successors.check(topic, id));
  }
  const stored = new EventList();
  stored.scanBatch(Buffer.concat(messages));
  for (const { item } of listed) {
    if (stored.error[item] !== eventErrorNumber.none) throw stored.refusal(item);
  }
  return { stored, spared };
}

function locationKey({ partition, offset }: EventLocation): Key {
  return partition.blocksPrefix + encodeKeyU48(offset);
}

/** Yields the valid events of the list. */
function* eventsOf(list: EventList, namespaceId: number): Generator<ListedEvent> {
  for (let i = 0; i < list.count; i++) {
    if (list.error[i] !== eventErrorNumber.none) continue;
    const name = list.bytes.toString("utf8", list.topicStart[i], list.topicEnd[i]);
    const id = list.bytes.toString("utf8", list.idStart[i], list.idEnd[i]);
    yield { topic: topicRef(namespaceId, name), id, item: i };
  }
}
