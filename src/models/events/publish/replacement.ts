/**
 * Publishes events that replace others: the same operation cancels all unfinished events with the
 * same id. If a list contains an id several times, its last event wins.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { must } from "../../../base/assert.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Delivery } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import { EventList } from "../messages/event-list.ts";
import type { EventCountsByState } from "../changes/event-state.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type {
  DebouncedTimes,
  DebounceOptions,
  DraftedPredecessors,
  UnfinishedSameIdEvent,
} from "./debounce.ts";
import {
  debouncedTimes,
  encodeDebouncedBatch,
  isDebounced,
  SameIdEventReader,
} from "./debounce.ts";
import { sameTopic, topicName } from "./publish.ts";
import type { PublisherOptions, PublishOutcome } from "./publish.ts";
import { readScheduleTime } from "../messages/schedule-time.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { WaitingReplacementTracker } from "./waiting-replacement-tracker.ts";

const none: readonly never[] = [];

export interface ReplacementDependencies {
  readonly catalog: TopicCatalog;
  readonly changes: CancelRescheduleService;
  readonly groups: GroupRegistry;
  readonly successors: WaitingReplacementTracker;
  readonly open: Iterable<Delivery>;
  publish(tx: Transaction, list: EventList, how: PublisherOptions): PublishOutcome;
}

export interface ReplacementResult {
  readonly outcome: PublishOutcome;
  /** The number of replaced events in each former state. */
  readonly replaced: EventCountsByState;
  /** It is set if running events were not cancelled, because successors wait for them. */
  readonly isSpared?: (location: EventLocation) => boolean;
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
  readonly listed: readonly ListedId[];
}

/** An id in a topic, and the indexes of its events in the list. Each id is looked up only once. */
interface ListedId {
  readonly topic: TopicRef;
  readonly id: string;
  readonly items: number[];
  /** The events with this id that a draft has cancelled. */
  drafted: readonly UnfinishedSameIdEvent[];
  /** The other stored events with this id that may be unfinished. */
  found: readonly EventLocation[];
}

/**
 * Scans for events to replace whose id was published too often for the dedup index to list them.
 */
export function findUnindexedEventsToReplace(
  { catalog, changes }: ReplacementDependencies,
  list: EventList,
  namespaceId: number,
): Promise<EventLocation[]> | undefined {
  const searches = [...idsByTopic(list, namespaceId).values()].flatMap(({ ref, ids }) => {
    const topic = catalog.find(ref);
    return (topic && changes.findRepeated(topic, ids.keys())) ?? [];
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
  const locate = changes.locator(tx);
  const listed = [...idsByTopic(list, namespaceId).values()].flatMap(({ ids }) => [
    ...ids.values(),
  ]);
  let hasFinished = false;
  for (const each of listed) {
    const topic = catalog.find(each.topic);
    if (topic === undefined) continue;
    each.drafted = events.drafted?.get(each.id) ?? none;
    const places = locate(topic, each.id, each.drafted);
    if (places.length === 0) continue;
    each.found = changes.dropReplaced(tx, topic, { id: each.id, places });
    hasFinished ||= each.found.length < places.length;
    locations.push(...each.found);
  }
  const { stored, spared } = withDebounce(tx, deps, { ...events, listed });
  const { replaced, cancelled } = changes.cancelReplaced(
    tx,
    spared.size === 0 ? locations : locations.filter((it) => !spared.has(locationKey(it))),
  );
  // If no event with these ids is left, the publish need not look them up again.
  const knownIds = cancelled === locations.length && !hasFinished ? "moved" : "replace";
  const outcome = publish(tx, stored, { namespaceId, knownIds });
  const superseded = listed.flatMap(({ topic: ref, items }) => {
    if (items.length === 1) return [];
    const topic = catalog.get(ref);
    return items.slice(0, -1).map((item) => ({
      partition: topic.partition(outcome.partition[item] as number),
      offset: outcome.offset[item] as number,
    }));
  });
  // In offset order, each lookup can reuse the block and the span of the previous one.
  superseded.sort((a, b) => a.offset - b.offset);
  changes.cancel(tx, superseded);
  const isSpared = (location: EventLocation): boolean => spared.has(locationKey(location));
  return { outcome, replaced, ...(spared.size > 0 && { isSpared }) };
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
  const consuming = new Map<number, ReadonlySet<number>>();
  const reader = new SameIdEventReader(tx, deps.open, (topicId, groupId) =>
    getOrCreate(consuming, topicId, () => findConsumingGroupIds(deps, topicId)).has(groupId),
  );
  const options = { ...debounce, now: tx.now };
  const times = Array.from<DebouncedTimes | undefined>({ length: list.count });
  for (const { topic: ref, id, items, drafted, found } of listed) {
    const topic = deps.catalog.ensure(tx, ref);
    const predecessors =
      found.length === 0 ? drafted : drafted.concat(reader.readUnfinished(found));
    // An event keeps the time of an earlier one of the list too.
    let keptAt: number | undefined;
    let mustWait = false;
    for (const item of items) {
      const given =
        keptAt ??
        readScheduleTime(list.bytes, list.start[item] as number, list.end[item] as number);
      const { at, isSuccessor } = (times[item] = debouncedTimes(given, predecessors, options));
      list.at[item] = at;
      if (debounce.keepTime === true) keptAt = at;
      mustWait = isSuccessor;
    }
    if (!mustWait) continue;
    for (const each of predecessors) if (each.holder !== undefined) spared.add(locationKey(each));
    tx.onApplied(() => deps.successors.check(topic, id));
  }
  const stored = new EventList();
  stored.scanBatch(encodeDebouncedBatch(list, times));
  for (let item = 0; item < list.count; item++) {
    if (times[item] !== undefined && stored.error[item] !== eventErrorNumber.none)
      throw stored.refusal(item);
  }
  return { stored, spared };
}

/** A consumer that polls is a member only during its polls, so its deliveries count too. */
function findConsumingGroupIds(
  { catalog, groups, open }: ReplacementDependencies,
  topicId: number,
): Set<number> {
  const topic = must(catalog.byId(topicId));
  const found = new Set([...groups.of(topic).values()].filter((group) => group.isInUse));
  for (const { group } of open) if (group.topic === topic) found.add(group);
  return new Set([...found].filter((group) => !group.isPaused).map(({ id }) => id));
}

function locationKey({ partition, offset }: EventLocation): Key {
  return partition.blocksPrefix + encodeKeyU48(offset);
}

/** Groups the valid events of the list by the name of their topic, and then by id. */
function idsByTopic(list: EventList, namespaceId: number) {
  const topics = new Map<string, { readonly ref: TopicRef; readonly ids: Map<string, ListedId> }>();
  let name = "";
  let named = -1;
  for (let i = 0; i < list.count; i++) {
    if (list.error[i] !== eventErrorNumber.none) continue;
    if (named < 0 || !sameTopic(list, named, i)) name = topicName(list, (named = i));
    const id = list.bytes.toString("utf8", list.idStart[i], list.idEnd[i]);
    let topic = topics.get(name);
    if (topic === undefined)
      topics.set(name, (topic = { ref: topicRef(namespaceId, name), ids: new Map() }));
    const known = topic.ids.get(id);
    if (known !== undefined) known.items.push(i);
    else topic.ids.set(id, { topic: topic.ref, id, items: [i], drafted: none, found: none });
  }
  return topics;
}
