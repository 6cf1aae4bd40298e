/**
 * Cancels and reschedules unfinished events, finds them by id and reports their state.
 *
 * A selector may match a million events. Outside a transaction, the work is therefore split into
 * operations of bounded size, and yields to the event loop after each operation. A bulk change
 * affects only the events that existed when it was called. Each event is checked again just before
 * it is changed, because it may have fired or changed in the meantime, so the count is exact.
 * tracked-change.ts decides what happens to an event that another call reaches first.
 *
 * Ids are looked up in the tip (the newest state).
 */
import { must } from "../../../base/assert.ts";
import { partlyAppliedError } from "../../../base/outcome.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { CleanupQueue } from "../../../ports/cleanup-queue.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventBlock } from "../topics/block.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { REPLACED_ENTRIES_PER_ID_MAX } from "../dedup/dedup.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { primaryDedupHash, secondaryDedupHash } from "../dedup/dedup-hash.ts";
import { primaryIdHash, secondaryIdHash } from "../messages/event-list.ts";
import { AwaitedEventFinder } from "./awaited-event-finder.ts";
import { CHANGED_EVENTS, CHANGED_RUNS, ChangeStep } from "./change-step.ts";
import type { StepHooks } from "./change-step.ts";
import { searchEvents, searchRepeatedIds } from "./event-search.ts";
import type { EventSearchGenerator, EventSearchRequest } from "./event-search.ts";
import { EventCountsByState, isUnfinished } from "./event-state.ts";
import type { EventState } from "./event-state.ts";
import { eventStateAt, isPending } from "./fired-states.ts";
import {
  findEventsById,
  dedupHashesOf,
  hasUnindexedEvents,
  newestEventLocation,
} from "../dedup/find-event.ts";
import { wasEventStoredBefore, isIdInDedupWindow } from "../dedup/known-id.ts";
import type { EventCreationOrder } from "../dedup/known-id.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { LongReadRunner, EventLoopYield } from "../topics/long-reads.ts";
import { findStoredEvent, RecentBlocks } from "../topics/lookup.ts";
import { reportCancelled } from "./pending-event-editor.ts";
import type { EventChange } from "./pending-event-editor.ts";
import type { MatchingOffsets } from "./pending-scan.ts";
import { ChangePreparer } from "./prepared-change.ts";
import type { ChangePreparerDependencies } from "./prepared-change.ts";
import { changeInSteps, finishDraftedChange } from "./stepped-change.ts";
import { currentLookups, locateIds } from "./located-ids.ts";
import type { LocatedIds } from "./located-ids.ts";
import { eventBytesIn, MoveTracker } from "./move-tracker.ts";
import type { EditSource } from "./move-tracker.ts";
import { rescheduleEach } from "./reschedule-each.ts";
import { SameIdStateReader, UNFILTERED_EVENTS_MAX } from "./same-id-states.ts";
import { compileEventSelector } from "./select.ts";
import type { EventSelectorInput } from "./select.ts";
import { SuccessorFinder } from "./successor-finder.ts";
import type { ChangeSearch } from "./successor-finder.ts";
import { TaskMovesRegistry } from "./task-moves.ts";
import { TrackedChange } from "./tracked-change.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import type { WithTopicRef, TopicRef } from "../messages/topic-ref.ts";
import type { Partition } from "../topics/partition.ts";
import { hasValidSuccessMark } from "../dedup/success-mark.ts";
import { eventResultKey } from "../topics/rows.ts";
import { topicMovedError } from "../topics/topic.ts";
import type { Topic } from "../topics/topic.ts";

const SLICE_EVENTS = 256;
export const FORGOTTEN_IDS_PER_SLICE = 4096;

interface ChangeRun extends ChangeSearch {
  readonly change: EventChange;
  readonly pause: EventLoopYield;
  /** The numbers of events, by former state, that the operations completed so far have handled. */
  readonly counts: EventCountsByState;
  readonly holdsLocks: boolean;
}

type Hooks = Omit<StepHooks, "onCancelled" | "forgetIds" | "onEdited">;

interface TimeOfIds {
  readonly ids: readonly string[];
  readonly at: number;
}

interface ReplacedEvents {
  readonly id: string;
  readonly places: readonly EventLocation[];
}

/** The committed children of large batches that are not published yet (results/child-backlog.ts). */
interface ChildBacklog {
  publishNow(tx: Transaction, topic: Topic, ids: Iterable<string> | undefined): void;
  whenPublished(topic: TopicRef): Promise<void> | undefined;
}

export interface CancelRescheduleOptions
  extends Hooks, Pick<ChangePreparerDependencies, "clock" | "results" | "draftEnds"> {
  readonly shard: Shard;
  readonly reads: LongReadRunner;
  readonly catalog: TopicCatalog;
  readonly dedup: DedupIndex;
  readonly backlog: ChildBacklog;
  isRunStored(view: ReadView, topic: Topic, id: string): boolean;
  /** Returns whether the change still applies to a run whose event was replaced after the search. */
  affectsRun(topic: Topic, id: string, change: EventChange): boolean;
  /** Returns whether new events replace those that the running operation cancels now. */
  isReplacing(): boolean;
}

export class CancelRescheduleService {
  readonly preparer: ChangePreparer;
  /**
   * Throws RowsLockedError while a cross-shard transaction is prepared on the topic. Its commit can
   * no longer fail, so it would acknowledge an event that was cancelled or moved meanwhile.
   */
  requireUnlocked: (topicId: number) => void = () => {};
  readonly #shard: Shard;
  readonly #reads: LongReadRunner;
  readonly #catalog: TopicCatalog;
  readonly #dedup: DedupIndex;
  readonly #backlog: ChildBacklog;
  readonly #isRunStored: CancelRescheduleOptions["isRunStored"];
  readonly #affectsRun: CancelRescheduleOptions["affectsRun"];
  readonly #isReplacing: () => boolean;
  readonly #hooks: StepHooks;
  /** Background work, such as the release of a join, must not save an event from a running change. */
  readonly #backgroundHooks: StepHooks;
  readonly #moves = new MoveTracker();
  readonly taskMoves = new TaskMovesRegistry(this.#moves);

  constructor(options: CancelRescheduleOptions) {
    this.#isRunStored = options.isRunStored;
    this.#affectsRun = options.affectsRun;
    this.#isReplacing = options.isReplacing;
    this.#shard = options.shard;
    this.#reads = options.reads;
    this.#catalog = options.catalog;
    this.#dedup = options.dedup;
    this.#backlog = options.backlog;
    const onCancelled = (location: EventLocation, block: EventBlock): void =>
      this.#forgetId(location, block);
    // This may come late, because an entry of the dedup index is only a hint.
    const forgetting = new CleanupQueue(options.clock, {
      operation: "forgetting the ids of cancelled events",
      costMax: FORGOTTEN_IDS_PER_SLICE,
    });
    const forgetIds: StepHooks["forgetIds"] = (partition, edit) => {
      const count = edit.isChanged.reduce((sum, flag) => sum + flag, 0);
      forgetting.add(() => reportCancelled(partition, edit, { onCancelled }), count);
    };
    const onEdited = this.#reportAs("later");
    this.#hooks = { ...options, onCancelled, forgetIds, onEdited };
    this.#backgroundHooks = { ...this.#hooks, onEdited: this.#reportAs("earlier") };
    this.preparer = new ChangePreparer({
      ...options,
      onCancelled,
      forgetIds,
      onEdited,
      finish: (tx, events, change) =>
        finishDraftedChange(new ChangeStep(tx, change, this.#hooks), events),
    });
  }

  /** Changes the selected events in the running operation. */
  change(
    tx: Transaction,
    selector: WithTopicRef<EventSelectorInput>,
    change: EventChange,
  ): EventCountsByState {
    const wanted = this.#resolveSelector(selector, change);
    if (wanted instanceof EventCountsByState) return wanted;
    this.#backlog.publishNow(tx, wanted.topic, selector.ids);
    const step = new ChangeStep(tx, change, this.#hooks);
    const views = { tip: tx, view: tx };
    for (const found of searchEvents(views, this.#dedup, wanted)) {
      if (found !== undefined) step.add(found);
    }
    const counts = step.store();
    counts.unknown = wanted.unknown.size;
    omitFinishedUnlessByIds(counts, wanted);
    return counts;
  }

  /** Works like change(), and returns the number of changed events. */
  *changeInSteps(
    tx: Transaction,
    selector: WithTopicRef<EventSelectorInput>,
    change: EventChange,
  ): Steps<number> {
    const wanted = this.#resolveSelector(selector, change);
    if (wanted instanceof EventCountsByState) return 0;
    this.#backlog.publishNow(tx, wanted.topic, selector.ids);
    return yield* changeInSteps(tx, { wanted, change }, { dedup: this.#dedup, hooks: this.#hooks });
  }

  /** Prepares rescheduleEach(). The caller must release the result's draft. */
  locate(topic: Topic, ids: readonly string[]): Promise<LocatedIds | undefined> {
    return this.#shard.drafts.build(() => locateIds(this.#shard.tip, this.#dedup, { topic, ids }));
  }

  /** Reschedules each id to its time. If it returns false, the caller must undo its changes. */
  *rescheduleEach(
    tx: Transaction,
    topic: Topic,
    { times, located }: { times: readonly TimeOfIds[]; located: LocatedIds | undefined },
  ): Steps<boolean> {
    const allIds: string[] = [];
    yield* forEachInSteps(times, ({ ids }) => {
      // It throws if an id is invalid.
      compileEventSelector({ topic: topic.ref, ids });
      for (const id of ids) allIds.push(id);
      return 0;
    });
    this.#backlog.publishNow(tx, topic, allIds);
    const views = { tip: tx, view: tx, blocks: new RecentBlocks() };
    const known = located && currentLookups(tx, topic, located);
    const byPartition = new Map<Partition, Map<number, number>>();
    const meter = new StepMeter();
    for (const { ids, at } of times) {
      const events: EventLocation[] = [];
      for (const id of ids) {
        const { places, hasMore } =
          known?.get(id) ?? findEventsById(views, this.#dedup, { topic, id });
        // A run with events in several partitions must see all of them changed.
        if (hasMore || places.some((it) => it.partition !== places[0]?.partition)) return false;
        events.push(...places);
        if (meter.add(0)) yield;
      }
      for (const { partition, offset } of events.sort((a, b) => a.offset - b.offset))
        byPartition.set(partition, (byPartition.get(partition) ?? new Map()).set(offset, at));
    }
    for (const [partition, byOffset] of byPartition)
      if (!(yield* rescheduleEach(tx, { partition, times: byOffset }, this.#hooks))) return false;
    return true;
  }

  /**
   * Changes the selected events, using as many operations as necessary. `holdsLocks` is for a
   * prepared transaction, which must not wait for itself.
   */
  async changeAll(
    selector: WithTopicRef<EventSelectorInput>,
    change: EventChange,
    { holdsLocks = false } = {},
  ): Promise<EventCountsByState> {
    // The search must find the events of the client's earlier publishes, which may be waiting.
    const backpressure = this.#shard.backpressure();
    if (backpressure !== undefined) await backpressure;
    const publishing = this.#backlog.whenPublished(selector.topic);
    if (publishing !== undefined) await publishing;
    const resolved = this.#resolveSelector(selector, change);
    if (resolved instanceof EventCountsByState) return resolved;
    const { topic, selection, unknown } = resolved;
    const isRun = (id: string): boolean => this.#isRunStored(this.#shard.tip, topic, id);
    const tracked = new TrackedChange({ topic, selection, change, isRun });
    const isTooNew = (location: EventLocation, id: string): boolean =>
      !tracked.mayChange(location) && !isRun(id);
    const wanted = { ...resolved, foundIds: new Map(), isTooNew };
    const counts = new EventCountsByState();
    this.#moves.add(tracked);
    const changing = this.#shard.longWrites.run(() =>
      this.#reads.runOnTip((view, yieldThread) => {
        const pause = () => yieldThread().then(() => tracked.checkValid());
        const search = searchEvents({ tip: this.#shard.tip, view }, this.#dedup, wanted);
        const how = { wanted, view, tracked, dedup: this.#dedup };
        return this.#changeFound(search, { ...how, change, pause, counts, holdsLocks });
      }),
    );
    await changing
      .finally(() => this.#moves.delete(tracked))
      .catch((error: unknown) => {
        throw counts.changed + tracked.overtaken.changed > 0 ? partlyAppliedError(error) : error;
      });
    counts.addAll(tracked.overtaken);
    counts.addAll(tracked.taken, -1);
    counts.unknown = tracked.countUnknown(unknown);
    omitFinishedUnlessByIds(counts, resolved);
    return counts;
  }

  /** Must be called when the tip rolls back. */
  rolledBack(): void {
    this.taskMoves.endAll();
    for (const it of this.#moves.observers) if (it instanceof TrackedChange) it.onRolledBack();
  }

  /**
   * Returns those of `ids` for which the topic has no known event. changeAll() counts them as
   * `unknown`.
   */
  async unknownIds(topic: TopicRef, ids: readonly string[]): Promise<readonly string[]> {
    const wanted = this.#resolveSelector({ topic, ids });
    if (wanted instanceof EventCountsByState) return ids;
    await this.#reads.run(async (view, pause) => {
      const search = searchEvents({ tip: this.#shard.tip, view }, this.#dedup, wanted);
      for (const found of search) if (found === undefined) await pause();
    });
    return [...wanted.unknown];
  }

  /** Cancels the given events in the running operation. Finished events are skipped. */
  cancel(tx: Transaction, locations: Iterable<EventLocation>): EventCountsByState {
    return this.changeAt(tx, locations, { kind: "cancel" });
  }

  /**
   * Works like cancel() for a replacing publish. `replaced` leaves out the events that an earlier
   * cancel, which is still running, counts as its own.
   */
  cancelReplaced(tx: Transaction, locations: readonly EventLocation[]) {
    const blocks = new RecentBlocks();
    const isTaken = (location: EventLocation): boolean => {
      const { partition, offset } = location;
      if (!this.#moves.isObserved(partition.topic)) return false;
      const block = blocks.find(tx, partition, offset);
      const event = block && eventBytesIn(block, offset);
      if (event === undefined || event.start === event.end) return false;
      return this.#moves
        .observersOf(partition.topic, event)
        .some((it) => it instanceof TrackedChange && it.willCancel(location, event));
    };
    const taken = new Set(locations.filter(isTaken));
    const others = taken.size === 0 ? locations : locations.filter((it) => !taken.has(it));
    const count = taken.size === 0 ? 0 : this.cancel(tx, taken).changed;
    const replaced = this.cancel(tx, others);
    return { replaced, cancelled: count + replaced.changed };
  }

  /** Cancels or reschedules the given events in the running operation, unless they are finished. */
  changeAt(
    tx: Transaction,
    locations: Iterable<EventLocation>,
    change: EventChange,
  ): EventCountsByState {
    const step = new ChangeStep(tx, change, this.#backgroundHooks);
    step.addEach(locations);
    return step.store();
  }

  /**
   * Returns the locations that the dedup index has for this id. Inside an operation, pass the
   * transaction as `tip`.
   */
  locationsOf(topic: Topic, id: string, tip: ReadView = this.#shard.tip): readonly EventLocation[] {
    return findEventsById({ tip, view: tip }, this.#dedup, { topic, id }).places;
  }

  /** Whether the event is running, and a debounced successor waits for it. */
  isAwaited(view: ReadView, location: EventLocation): boolean {
    return new AwaitedEventFinder(view, this.#hooks).isAwaited(location);
  }

  /**
   * Returns a faster locationsOf() for many ids, which is valid until a block is written. It does not
   * read the events that are known to be `cancelled`.
   */
  locator(tip: ReadView) {
    const views = { tip, view: tip, blocks: new RecentBlocks() };
    return (topic: Topic, id: string, cancelled?: readonly EventLocation[]) =>
      findEventsById(views, this.#dedup, { topic, id, cancelled }).places;
  }

  /**
   * Keeps an id that is replaced repeatedly from piling up entries in the dedup index. Removes the
   * entries of its acknowledged events, but spares the last REPLACED_ENTRIES_PER_ID_MAX of
   * `places`. The replacing event gets its own entry, so duplicates are still detected.
   *
   * Returns the places whose events may be unfinished, so that the caller need not read the others.
   */
  dropReplaced(
    tx: Transaction,
    topic: Topic,
    { id, places }: ReplacedEvents,
  ): readonly EventLocation[] {
    if (places.length <= UNFILTERED_EVENTS_MAX) return places;
    const reader = new SameIdStateReader(tx, this.#hooks.open);
    const states = new Map(places.map((location) => [location, reader.stateOf(location)]));
    const surplus = places.slice(0, -REPLACED_ENTRIES_PER_ID_MAX);
    const done = surplus.filter((location) => states.get(location) === "acknowledged");
    if (done.length > 0) {
      const [hash1, hash2] = dedupHashesOf(topic, Buffer.from(id, "utf8"));
      tx.onDurable(() => {
        for (const { partition, offset } of done)
          this.#dedup.remove(hash1, hash2, partition.number, offset);
      });
    }
    return places.filter((location) => isUnfinished(must(states.get(location))));
  }

  /** Calls dropReplaced() in an operation of its own, ahead of a drafted replacement. */
  dropAllReplaced(ref: TopicRef, ids: readonly string[]): void {
    const topic = this.#catalog.find(ref);
    if (topic === undefined) return;
    const locate = this.locator(this.#shard.tip);
    const crowded = ids
      .map((id) => ({ id, places: locate(topic, id) }))
      .filter(({ places }) => places.length > REPLACED_ENTRIES_PER_ID_MAX);
    if (crowded.length === 0) return;
    this.#shard.run((tx) => crowded.forEach((each) => this.dropReplaced(tx, topic, each)));
  }

  /** Returns whether an event with this id would be a duplicate. */
  isKnown(ref: TopicRef, id: Buffer, tip: ReadView = this.#shard.tip): boolean {
    const backlog = this.#catalog.find(ref)?.backlog ?? [];
    if (backlog.length > 0) {
      const [text, hash] = [String(id), primaryIdHash(id, 0, id.length)];
      if (backlog.some((set) => set.has(text, hash))) return true;
    }
    return this.#someRemembered({ ref, id, tip }, () => true);
  }

  /**
   * Returns the creation time and location of the oldest event with this id that deduplication
   * still remembers. Publishing a duplicate returns that event's receipt.
   */
  originOf(ref: TopicRef, id: Buffer): EventCreationOrder | undefined {
    let oldest: EventCreationOrder | undefined;
    this.#someRemembered({ ref, id, tip: this.#shard.tip }, (origin) => {
      if (wasEventStoredBefore(origin, oldest)) oldest = origin;
      return false;
    });
    return oldest;
  }

  #someRemembered(
    { ref, id, tip }: { ref: TopicRef; id: Buffer; tip: ReadView },
    accept: (origin: EventCreationOrder) => boolean,
  ): boolean {
    const topic = this.#catalog.find(ref);
    if (topic === undefined) return false;
    const now = this.#hooks.wallNow();
    const [hash1, hash2] = dedupHashesOf(topic, id);
    return this.#dedup.candidates(hash1, hash2, tip, (number, offset) => {
      const partition = topic.partitionAt(number);
      const stored = partition && findStoredEvent(tip, partition, offset);
      if (partition === undefined || stored === undefined) return false;
      if (!isIdInDedupWindow(tip, { partition, offset, stored }, now)) return false;
      if (id.compare(stored.bytes, stored.idStart, stored.idEnd) !== 0) return false;
      return accept([stored.createdAt, number, offset]);
    });
  }

  /**
   * Scans for unfinished events whose id was published so often that the dedup index does not list
   * all of its events (see `IdLookupResult`). Returns undefined if there is no such id.
   */
  findRepeated(topic: Topic, ids: Iterable<string>): Promise<EventLocation[]> | undefined {
    const { tip } = this.#shard;
    const often = [...new Set(ids)].filter((id) =>
      hasUnindexedEvents(tip, this.#dedup, { topic, id }),
    );
    if (often.length === 0) return undefined;
    return this.#reads.run(async (view, pause) => {
      const locations: EventLocation[] = [];
      for (const found of searchRepeatedIds(view, topic, new Set(often))) {
        if (found === undefined) await pause();
        else for (const offset of found.offsets) locations.push({ ...found, offset });
      }
      return locations;
    });
  }

  /** Returns undefined unless the id has exactly one event, which is pending. */
  findOnlyPending(topic: Topic, id: string): EventLocation | undefined {
    const [event, other] = this.locationsOf(topic, id);
    return event && other === undefined && isPending(this.#shard.tip, event) ? event : undefined;
  }

  isUnfinishedAt(location: EventLocation): boolean {
    return isUnfinished(eventStateAt(this.#shard.tip, this.#hooks.open, location));
  }

  /** Returns the state of the event with this id, or undefined if there is no such event. */
  async stateOf(ref: TopicRef, id: string): Promise<EventState | undefined> {
    const location = await this.find(ref, id);
    if (location === undefined) return undefined;
    return eventStateAt(this.#shard.tip, this.#hooks.open, location);
  }

  /**
   * Finds the durable event with this id. If several match, prefers the newest unfinished event.
   */
  async find(ref: TopicRef, id: string): Promise<EventLocation | undefined> {
    const publishing = this.#backlog.whenPublished(ref);
    if (publishing !== undefined) await publishing;
    const topic = this.#catalog.find(ref);
    if (topic === undefined) return undefined;
    const { tip, durable } = this.#shard;
    const { places, hasMore } = findEventsById({ tip, view: durable }, this.#dedup, { topic, id });
    const isOpen = (location: EventLocation): boolean => this.isUnfinishedAt(location);
    const known = newestEventLocation(durable, places);
    if (known !== undefined && places.length === 1 && !hasMore) return known;
    const open = places.filter(isOpen);
    // Fall back to any unfinished event if no complete one is found. While an event waits for a
    // retry or for its key's limit, retention may reduce its entry in the block to the id.
    const newestOpen = newestEventLocation(durable, open) ?? open[0];
    const ended = known ?? this.#newestWithOutcome(places);
    if (newestOpen !== undefined || !hasMore) return newestOpen ?? ended;
    return this.#reads.run(async (view, pause) => {
      for (const found of searchRepeatedIds(view, topic, new Set([id]))) {
        if (found === undefined) await pause();
        for (const offset of found?.offsets ?? []) {
          const location = { partition: (found as MatchingOffsets).partition, offset };
          if (isOpen(location)) return location;
        }
      }
      return ended;
    });
  }

  /** Finds the newest of these removed events that has left a dead letter, a result or a mark. */
  #newestWithOutcome(places: readonly EventLocation[]): EventLocation | undefined {
    const { tip } = this.#shard;
    const createdAt = ({ partition, offset }: EventLocation): number =>
      findStoredEvent(tip, partition, offset)?.createdAt ?? 0;
    const isMarked = ({ partition, offset }: EventLocation): boolean => {
      const stored = findStoredEvent(tip, partition, offset);
      const now = this.#hooks.wallNow();
      return stored !== undefined && hasValidSuccessMark(tip, { partition, offset, stored }, now);
    };
    const hasOutcome = ({ partition, offset }: EventLocation): boolean =>
      tip.get(eventResultKey(partition.topic.id, partition.number, offset)) !== undefined ||
      isMarked({ partition, offset }) ||
      eventStateAt(tip, this.#hooks.open, { partition, offset }) === "dead";
    return places.toSorted((a, b) => createdAt(b) - createdAt(a)).find(hasOutcome);
  }

  /**
   * Resolves a selector into a search request. Returns the final counts instead if the topic does
   * not exist, which is not an error because a topic is created by its first event.
   */
  #resolveSelector(
    selector: WithTopicRef<EventSelectorInput>,
    change?: EventChange,
  ): EventSearchRequest | EventCountsByState {
    const selection = compileEventSelector(selector, change);
    const topic = this.#catalog.find(selector.topic);
    if (topic !== undefined) return { topic, selection, unknown: new Set() };
    const counts = new EventCountsByState();
    if (selection.kind === "ids") counts.unknown = selection.ids.size;
    return counts;
  }

  async #changeFound(search: EventSearchGenerator, how: ChangeRun): Promise<void> {
    let batch: MatchingOffsets[] = [];
    let events = 0;
    const sliceEvents = Math.min(SLICE_EVENTS, eventsPerOperation(how.wanted.topic));
    for (const found of search) {
      if (found === undefined) await how.pause();
      else {
        batch.push(...inSlices(found, sliceEvents));
        events += found.offsets.length;
      }
      if (events < CHANGED_EVENTS) continue;
      await this.#changeBatch(batch, how, { isLast: false });
      batch = [];
      events = 0;
    }
    await this.#changeBatch(batch, how, { isLast: true });
  }

  /**
   * Changes the events of the batch, using as many operations as necessary. An empty batch also gets
   * an operation, which waits until the writes that the search and the counts rely on are durable.
   */
  async #changeBatch(
    batch: readonly MatchingOffsets[],
    how: ChangeRun,
    { isLast }: { readonly isLast: boolean },
  ): Promise<void> {
    const { topic } = how.wanted;
    let at = 0;
    do {
      // The operation may be undone and run again, so `at` advances only after it.
      let next = at;
      const changed = await this.#shard.execute((tx) => {
        next = at;
        how.tracked.checkValid();
        const current = this.#catalog.byId(topic.id);
        // The topic may have been deleted meanwhile, and its rows with it.
        if (current === undefined) return undefined;
        if (current !== topic) throw topicMovedError(topic.name);
        if (!how.holdsLocks) this.requireUnlocked(topic.id);
        // Allow the use of reserved disk space. Cancelling must work on a full disk, but the
        // history entry that it writes may be larger than the event that it removes.
        if (how.change.kind === "cancel") tx.useReserve();
        const { step, successorsOf, goneIds } = this.#beginStep(tx, how);
        for (
          let left = eventsPerOperation(topic);
          left > 0 && next < batch.length && !step.isFull;
        ) {
          const { partition, offsets: all } = batch[next++] as MatchingOffsets;
          const offsets = all.filter((offset) => !how.tracked.isDone({ partition, offset }));
          step.add({ partition, offsets }, successorsOf);
          left -= offsets.length;
        }
        const counts = step.store();
        // Otherwise each edit would be reported to all changes that only wait for the disk.
        if (isLast && next === batch.length) tx.onApplied(() => this.#moves.delete(how.tracked));
        return { counts, goneIds };
      });
      if (changed === undefined) return;
      at = next;
      how.counts.addAll(changed.counts);
      // An event that another call has removed is not finished.
      how.counts.finished -= changed.goneIds.length;
      if (how.wanted.selection.kind === "ids")
        for (const id of changed.goneIds) how.wanted.unknown.add(id);
      if (!isLast || at < batch.length) await how.pause();
    } while (at < batch.length);
  }

  #beginStep(tx: Transaction, how: ChangeRun) {
    const { topic } = how.wanted;
    const finder = new SuccessorFinder(tx, how);
    const successorsOf = (event: EventLocation): Iterable<EventLocation> => {
      const id = topic.jobs.hasRunRows === true ? finder.idOf(event) : undefined;
      if (id === undefined || !this.#isRunStored(tx, topic, id)) return finder.successorsOf(event);
      // A run replaces its event whenever it waits, wakes up or gets its key's slot, also from the
      // change itself. So its row decides whether the change applies to its current event.
      return this.#affectsRun(topic, id, how.change) ? this.locationsOf(topic, id) : [];
    };
    const onEdited = this.#reportAs(how.tracked);
    const step = new ChangeStep(tx, how.change, { ...this.#hooks, onEdited });
    return { step, successorsOf, goneIds: finder.goneIds };
  }

  #reportAs(source: EditSource): StepHooks["onEdited"] {
    return (tx, edit) => {
      const kind = edit.kind === "cancel" && this.#isReplacing() ? "replace" : edit.kind;
      tx.onApplied(() => this.#moves.report({ ...edit, kind }, source));
    };
  }

  /** Removes the id's entry from the dedup index: its event no longer exists. */
  #forgetId({ partition, offset }: EventLocation, block: EventBlock): void {
    const start = block.start(offset - block.firstOffset);
    const id = findEventIdByteRange(
      block.bytes,
      start,
      start + block.length(offset - block.firstOffset),
    );
    const hash1 = primaryDedupHash(
      partition.topic.id,
      primaryIdHash(block.bytes, id.start, id.end),
    );
    const hash2 = secondaryDedupHash(
      partition.topic.id,
      secondaryIdHash(block.bytes, id.start, id.end),
    );
    this.#dedup.remove(hash1, hash2, partition.number, offset);
  }
}

/** A scan meets only the finished events that follow an unfinished one, so their number is arbitrary. */
function omitFinishedUnlessByIds(
  counts: EventCountsByState,
  { selection }: EventSearchRequest,
): void {
  if (selection.kind !== "ids") counts.finished = 0;
}

function eventsPerOperation(topic: Topic): number {
  return topic.jobs.hasRunRows === true ? CHANGED_RUNS : CHANGED_EVENTS;
}

/** Splits the matches into slices of bounded size, because a block may have thousands of events. */
function* inSlices(
  { partition, offsets }: MatchingOffsets,
  size: number,
): Generator<MatchingOffsets> {
  for (let at = 0; at < offsets.length; at += size) {
    yield { partition, offsets: offsets.slice(at, at + size) };
  }
}
