/**
 * Prepares an atomic cancel or reschedule of many events in time slices, so that the operation that
 * applies it is short. The rows of the events are rewritten in a draft (shard/write-draft.ts): first
 * for the pending events (drafted-pending-events.ts), then for those that have fired
 * (drafted-fired-events.ts). The rows of their runs and batches follow (drafted-ends.ts).
 * All rows are in small parts, so concurrent writes do not end the draft.
 *
 * The operation selects the same events as it would without preparation. It adds to the draft:
 *
 *   the parts that concurrent writes have dropped
 *   events that were published meanwhile   found in the blocks after the partition's former end
 *   joins that were released meanwhile     which a reschedule had left out
 *
 * This remaining work runs in steps, so a commit that has much of it becomes a sliced commit.
 *
 * The draft for a debounced publish cancels only pending events, and keeps their times. The publish
 * finds the other events itself, because it may have to spare them.
 */
import { isCronosError } from "../../../base/errors.ts";
import type { CronosError } from "../../../base/errors.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { Shard } from "../../../shard/shard.ts";
import { savepointInSteps } from "../../../shard/try-to-apply.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Drafted, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import type { TopicRef, WithTopicRef } from "../messages/topic-ref.ts";
import type { Delivery } from "../groups/group.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { countRewrittenBlocks } from "../topics/edited-block.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { eventsFrom, findStoredEvent } from "../topics/lookup.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { CheckedEnds } from "./drafted-ends.ts";
import type { DraftedEnds, EndsToDraft } from "./drafted-ends.ts";
import { DraftedFiredEvents } from "./drafted-fired-events.ts";
import { DraftedPendingEvents } from "./drafted-pending-events.ts";
import type {
  PendingCheck,
  PredecessorCollector,
  WrittenPendingEvents,
} from "./drafted-pending-events.ts";
import {
  lookUpIds,
  scanFired,
  scanNewRetries,
  scanRetries,
  searchRepeatedIds,
  unsettledRange,
} from "./event-search.ts";
import type { EventSearchGenerator, FiredRange } from "./event-search.ts";
import type { FindRunStop } from "./fired-event-editor.ts";
import { FiredEventStateReader } from "./fired-states.ts";
import {
  blockChangeOf,
  countCancelled,
  editOfPending,
  recordChangeHistory,
  reportCancelled,
} from "./pending-event-editor.ts";
import type { DueEvents, EventChange, PendingEventEditorHooks } from "./pending-event-editor.ts";
import { spansOfOffsets } from "./pending-event-set.ts";
import { matchEventsAtOffsets, scanHeldEvents, scanPendingEvents } from "./pending-scan.ts";
import { compileEventSelector, idMatcher } from "./select.ts";
import type { EventSelection, EventSelectorInput } from "./select.ts";
import { withPagedScans } from "./stepped-change.ts";
import type { RemainingEvents } from "./stepped-change.ts";

/** Fewer events are changed within about 20 ms. */
export const PREPARED_EVENTS_MIN = 1500;
/** A run has more rows than an event, and may send messages to a page of its children. */
export const PREPARED_RUNS_MIN = 100;
/** A plan is made again if its topic has changed meanwhile, for example by getting its first batch. */
const PLANS_MAX = 3;
/** Earlier calls of a commit that overwrite more parts have usually changed most of the events. */
const OVERWRITTEN_PARTS_MAX = 32;
/** The operation restores the rows of all dropped parts in one step. */
export const DROPPED_PARTS_MAX = 10_000;

export interface ChangePreparerDependencies extends PendingEventEditorHooks {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly dedup: DedupIndex;
  readonly backlog: {
    publishNow(tx: Transaction, topic: Topic, ids: Iterable<string> | undefined): void;
    whenPublished(topic: TopicRef): Promise<void> | undefined;
  };
  readonly open: Iterable<Delivery>;
  readonly findRunStop: FindRunStop;
  results(): {
    readonly waiters: {
      has(partition: Partition): boolean;
      wakeTopics(topics: Iterable<Topic>): void;
    };
    reportsEnds(topic: Topic): boolean;
  };
  draftEnds(target: EndsToDraft): DraftedEnds | undefined;
  /** Changes fired events and those that the draft leaves out, and returns their number. */
  finish(tx: Transaction, events: RemainingEvents, change: EventChange): Steps<number>;
}

interface ChangePlan {
  readonly topic: Topic;
  readonly selection: EventSelection;
  readonly change: BlockChange;
  /** Whether the events are rescheduled to a time that has already come. */
  readonly isDue: boolean;
  /** Whether an event may have a link to a batch or a run that waits for it. */
  readonly reportsEnds: boolean;
  readonly hasBatches: boolean | undefined;
  readonly draftedEnds: DraftedEnds | undefined;
  /** The `nextOffset` of each partition when the search began. */
  readonly ends: ReadonlyMap<Partition, number>;
  readonly pending: DraftedPendingEvents[];
  /** The other selected events. */
  readonly fired: DraftedFiredEvents;
  /** The parts of the fired logs that were searched for a prefix or tags, and the retries seen. */
  readonly scanned: Map<Partition, FiredRange & { readonly seen: OffsetSet }>;
  /** The joins that the search has left out. */
  readonly waitingJoins: Map<Partition, OffsetSet>;
  /** The ids that the dedup index does not list completely. */
  readonly often: Set<string>;
  /** It is set if the change is the cancel for a debounced publish. */
  readonly predecessors: PredecessorCollector | undefined;
}

interface ChangeToPrepare {
  readonly selector: WithTopicRef<EventSelectorInput>;
  readonly change: EventChange;
  /** Whether new events replace the cancelled ones. */
  readonly isReplacing: boolean;
  /** Replaces what the change usually does to runs and batches. */
  readonly draftEnds: ChangePreparerDependencies["draftEnds"] | undefined;
  /** For a debounced publish. It is called for each attempt. */
  readonly newCollector: (() => PredecessorCollector) | undefined;
}

export type PreparedChange = Drafted<ChangePlan>;

export class ChangePreparer {
  readonly #deps: ChangePreparerDependencies;

  constructor(deps: ChangePreparerDependencies) {
    this.#deps = deps;
  }

  /** Returns whether the selector, which need not be valid, may take long to apply. */
  isLarge({ topic, ids }: WithTopicRef<EventSelectorInput>): boolean {
    if (this.#isRefusing) return false;
    const found = this.#deps.catalog.find(topic);
    const hasRuns = found?.jobs.hasRunRows === true && found.name.startsWith(WORKFLOW_TOPIC_PREFIX);
    const countMin = hasRuns ? PREPARED_RUNS_MIN : PREPARED_EVENTS_MIN;
    if (ids !== undefined && ids.length >= countMin) return true;
    const { partitions = [], backlog = [] } = found ?? {};
    // An unpublished child is published first, and so are all children before it.
    if (backlog.some((set) => ids?.some((id) => set.has(id)) ?? true)) return true;
    if (ids !== undefined) return false;
    let count = 0;
    for (const partition of partitions) {
      const { from, to } = unsettledRange(this.#deps.shard.tip, partition);
      // Retries and parked events wait outside of that range.
      const waiting = Array.from(partition.positions, (group) => group.waiting);
      count += partition.pending + waiting.reduce((a, b) => Math.max(a, b), to - from);
    }
    return count >= countMin;
  }

  /** The caller must release the result's draft. Returns an error if the change is too large. */
  async prepare(request: ChangeToPrepare): Promise<PreparedChange | CronosError | undefined> {
    const { shard, backlog } = this.#deps;
    for (let attempt = 1; ; attempt++) {
      // The operation reports the failure, if it lasts.
      await backlog.whenPublished(request.selector.topic)?.catch(() => {});
      let last: WriteDraft | undefined;
      const prepared = await shard.drafts.build((draft) => this.#plan((last = draft), request));
      if (prepared === undefined) return last?.sizeError;
      if (this.#isCurrent(prepared.result) || attempt === PLANS_MAX) return prepared;
      prepared.draft.release();
    }
  }

  /** Returns whether the draft still saves the running operation most of its work. */
  isUseful(tx: Transaction, { draft, result: plan }: PreparedChange): boolean {
    if (this.#isRefusing || !this.#isCurrent(plan)) return false;
    if (draft.droppedParts > DROPPED_PARTS_MAX) return false;
    return draft.isValidAfter(tx) && draft.overwrittenParts <= OVERWRITTEN_PARTS_MAX;
  }

  /**
   * Applies the change in the running operation, and returns the number of changed events. Returns
   * undefined, and changes nothing, if the preparation is outdated.
   *
   * A dry run that is undone before anything reads the events needs only the result or the error.
   * With `omitsRows`, the drafted rows are left out.
   */
  *apply(tx: Transaction, prepared: PreparedChange, omitsRows = false): Steps<number | undefined> {
    const { draft, result: plan } = prepared;
    if (this.#isRefusing || !this.#isCurrent(plan)) return undefined;
    // A full disk decides by the rows, and the runs that are left to the operation read them.
    omitsRows &&= this.#deps.shard.cause === undefined && plan.topic.jobs.hasRunRows !== true;
    this.#publishSelectedChildren(tx, plan);
    if (!draft.isValidAfter(tx)) return undefined;
    try {
      return yield* savepointInSteps(tx, this.#applyValid(tx, prepared, omitsRows));
    } catch (error) {
      // A draft may write a row twice, so the change may still fit without it.
      if (isCronosError(error, "TOO_LARGE") || isCronosError(error, "DISK_FULL")) return undefined;
      throw error;
    }
  }

  /** Publishes the children of a large batch that was committed during the draft. */
  #publishSelectedChildren(tx: Transaction, { topic, selection }: ChangePlan): void {
    this.#deps.backlog.publishNow(tx, topic, selection.kind === "ids" ? selection.ids : undefined);
  }

  *#applyValid(
    tx: Transaction,
    prepared: PreparedChange,
    omitsRows: boolean,
  ): Steps<number | undefined> {
    const { draft, result: plan } = prepared;
    const { predecessors, draftedEnds } = plan;
    const states = new FiredEventStateReader(tx, this.#deps.open);
    const spared = draftedEnds && (yield* draftedEnds.spare(tx));
    const ends = new CheckedEnds(draft, spared);
    const fired = yield* plan.fired.check(tx, states, ends);
    predecessors?.beginOperation();
    const onLeft: PendingCheck["onLeft"] = predecessors
      ? (_, end) => ends.drop(end)
      : fired.addLate;
    const pending: Steps<WrittenPendingEvents>[] = [];
    for (const events of plan.pending)
      pending.push(yield* events.check(tx, { states, ends, onLeft }));
    // Search first, so that events that the draft makes due are not found again.
    const rest =
      predecessors === undefined
        ? yield* withoutIds(tx, yield* findRest(tx, plan, fired.rest), spared)
        : [];
    if (draftedEnds) yield* draftedEnds.check(tx, ends.kept);
    if (!omitsRows && !draft.applyTo(tx)) return undefined;
    const written: WrittenPendingEvents[] = [];
    for (const writingDropped of pending) written.push(yield* writingDropped);
    const count = this.finishPending(tx, plan, written);
    fired.onApplied();
    if (draftedEnds) yield* draftedEnds.finishRuns(tx);
    const due = dueEventsOf(plan, written);
    const others = yield* this.#deps.finish(tx, { known: fired.known, rest, due }, plan.change);
    // The last child releases the join, so this must follow a change of the join itself.
    if (draftedEnds) yield* draftedEnds.report(tx, ends.kept);
    this.#deps.shard.checkDiskSpace(tx);
    return count + others;
  }

  *#plan(
    draft: WriteDraft,
    { selector, change, isReplacing, newCollector, draftEnds }: ChangeToPrepare,
  ): Steps<ChangePlan | undefined> {
    const { shard, catalog } = this.#deps;
    // Replacements and commands on runs use their draft however little is left of it.
    if (!isReplacing && draftEnds === undefined) draft.droppedPartsMax = DROPPED_PARTS_MAX;
    const selection = compileEventSelector(selector, change);
    const topic = catalog.find(selector.topic);
    if (topic === undefined || topic.away !== undefined) return undefined;
    const now = Math.min(this.#deps.wallNow(), shard.now);
    const isDue = change.kind === "reschedule" && change.at <= now;
    const predecessors = newCollector?.();
    const reportsEnds = this.#reportsEnds(topic);
    const target = {
      draft,
      topic,
      change: blockChangeOf(change, isDue ? shard.now : 0),
      isReplacing,
    };
    const plan: ChangePlan = {
      topic,
      selection,
      change: target.change,
      isDue,
      reportsEnds,
      hasBatches: topic.jobs.hasBatches,
      draftedEnds: reportsEnds ? (draftEnds?.(target) ?? this.#deps.draftEnds(target)) : undefined,
      ends: new Map(topic.partitions.map((partition) => [partition, partition.nextOffset])),
      pending: [],
      fired: new DraftedFiredEvents(this.#deps, draft, change),
      scanned: new Map(),
      waitingJoins: new Map(),
      often: new Set(),
      predecessors,
    };
    const draftEnd = plan.draftedEnds?.add ?? (() => undefined);
    const options = { ...plan, tip: shard.tip, draft, draftEnd };
    for (const [partition, selected] of yield* this.#select(plan)) {
      const pending = new DraftedPendingEvents(options, partition);
      const others = yield* pending.write(selected);
      if (!pending.isEmpty) plan.pending.push(pending);
      if (predecessors === undefined) plan.fired.add(partition, others);
    }
    yield* plan.fired.write(draftEnd);
    if (plan.draftedEnds !== undefined) yield* plan.draftedEnds.write();
    return plan;
  }

  *#select(plan: ChangePlan): Steps<Map<Partition, OffsetSet>> {
    const selected = new Map<Partition, OffsetSet>();
    for (const found of this.#search(plan)) {
      if (found === undefined) {
        yield;
        continue;
      }
      const { partition } = found;
      const end = plan.ends.get(partition) ?? 0;
      const offsets = selected.get(partition) ?? new OffsetSet();
      selected.set(partition, offsets);
      for (const offset of found.offsets) if (offset < end) offsets.add(offset, 1);
    }
    return selected;
  }

  *#search({
    topic,
    selection,
    often,
    ends,
    scanned,
    waitingJoins,
  }: ChangePlan): EventSearchGenerator {
    const { shard, dedup } = this.#deps;
    if (selection.kind === "ids") {
      const { ids } = selection;
      return yield* lookUpIds(shard.tip, dedup, { topic, ids, often, unknown: new Set() });
    }
    const view = shard.tipSnapshot();
    for (const partition of ends.keys())
      scanned.set(partition, { ...unsettledRange(view, partition), seen: new OffsetSet() });
    try {
      for (const range of scanned.values()) {
        yield* scanPendingEvents(view, range.partition, selection.matches);
        yield* scanFired(view, range, selection.matches);
        yield* scanRetries(view, range, selection.matches);
        if (selection.waitingJoins === undefined || topic.jobs.hasBatches !== true) continue;
        const joins = scanHeldEvents(view, range.partition, selection.waitingJoins);
        waitingJoins.set(range.partition, yield* collectOffsets(joins));
      }
    } finally {
      view.release();
    }
  }

  /** A full disk still accepts a change that frees space. */
  get #isRefusing(): boolean {
    const { cause } = this.#deps.shard;
    return cause !== undefined && cause.code !== "DISK_FULL";
  }

  #reportsEnds(topic: Topic): boolean {
    return this.#deps.results().reportsEnds(topic);
  }

  #isCurrent(plan: ChangePlan): boolean {
    const { topic, ends, isDue, change } = plan;
    if (this.#deps.catalog.find(topic.ref) !== topic || topic.away !== undefined) return false;
    if (this.#reportsEnds(topic) !== plan.reportsEnds) return false;
    if (topic.jobs.hasBatches !== plan.hasBatches) return false;
    // The clock may have been set back.
    if (isDue && change.kind === "reschedule" && change.at > this.#deps.wallNow()) return false;
    return [...ends.keys()].every((partition) => topic.partitionAt(partition.number) === partition);
  }

  /** Does for the drafted events what PendingEventEditor does besides writing their rows. */
  finishPending(
    tx: Transaction,
    { topic, change, isDue }: Pick<ChangePlan, "topic" | "change" | "isDue">,
    written: readonly WrittenPendingEvents[],
  ): number {
    const hooks = this.#deps;
    const { waiters } = hooks.results();
    let count = 0;
    for (const events of written) {
      const { partition, offsets, addedBytes } = events;
      if (offsets.length === 0) continue;
      count += offsets.length;
      countRewrittenBlocks(tx, partition, addedBytes);
      recordChangeHistory(tx, events, { change, history: hooks.history });
      hooks.onEdited(tx, editOfPending(events, change.kind));
      if (change.kind === "cancel") countCancelled(tx, partition, offsets.length);
      else if (!isDue) tx.onApplied(() => hooks.onScheduled(partition, change.due));
      putPartitionCheckpoint(tx, partition);
    }
    // The partitions share one histogram, which the next request of a monitor builds again.
    if (count > 0) tx.onApplied(() => topic.partitions.forEach((it) => (it.dueTally = undefined)));
    if (written.some(({ partition }) => waiters.has(partition)))
      tx.onApplied(() => waiters.wakeTopics([topic]));
    if (change.kind === "cancel" && count > 0) {
      hooks.reportCancelCount(tx, count);
      tx.onDurable(() => void runInSlices(forgetIds(written, hooks), hooks.clock));
    }
    return count;
  }
}

function dueEventsOf(
  { isDue, change }: ChangePlan,
  written: readonly WrittenPendingEvents[],
): DueEvents {
  if (!isDue || change.kind === "cancel") return new Map();
  return new Map(written.map((it) => [it.partition, spansOfOffsets(it.offsets, change.due)]));
}

/** This may come late, because an entry of the dedup index is only a hint. */
function* forgetIds(
  written: readonly WrittenPendingEvents[],
  hooks: PendingEventEditorHooks,
): Steps<void> {
  for (const { partition, blocks } of written) {
    for (const edit of blocks) {
      reportCancelled(partition, edit, hooks);
      yield;
    }
  }
}

function* withoutIds(
  view: ReadView,
  events: EventLocation[],
  ids: ReadonlySet<string> | undefined,
): Steps<EventLocation[]> {
  if (ids === undefined || ids.size === 0) return events;
  const kept: EventLocation[] = [];
  yield* forEachInSteps(events, (location) => {
    const event = findStoredEvent(view, location.partition, location.offset);
    if (!event || !ids.has(event.bytes.toString("utf8", event.idStart, event.idEnd)))
      kept.push(location);
    return 0;
  });
  return kept;
}

/** What reading the position of a group counts as in a StepMeter. */
const POSITION_BYTES = 256;

/** Adds the events that the draft has not seen. */
function* findRest(
  view: ReadView,
  plan: ChangePlan,
  rest: EventLocation[],
): Steps<EventLocation[]> {
  const { topic, selection, ends, scanned } = plan;
  const matches = selection.kind === "ids" ? idMatcher(selection.ids) : selection.matches;
  const paged = withPagedScans(view);
  yield* collect(searchRepeatedIds(paged, topic, plan.often), rest);
  const meter = new StepMeter();
  for (const partition of topic.partitions) {
    if (meter.add(partition.positions.size * POSITION_BYTES)) yield;
    if (selection.kind === "matching") {
      const { from, to } = unsettledRange(view, partition);
      const done = scanned.get(partition) ?? { partition, from, to: from, seen: new OffsetSet() };
      // A seek or a new group may have made earlier events unfinished.
      yield* collect(scanFired(paged, { partition, from, to: done.from }, matches), rest);
      yield* collect(
        scanFired(paged, { partition, from: Math.max(from, done.to), to }, matches),
        rest,
      );
      yield* collect(scanNewRetries(paged, done, matches), rest);
    }
    const offsets = plan.waitingJoins.get(partition);
    if (offsets) yield* collect(matchEventsAtOffsets(paged, partition, { offsets, matches }), rest);
    const published = eventsFrom(paged, partition, ends.get(partition) ?? 0);
    yield* forEachInSteps(published, ({ offset, event }) => {
      plan.draftedEnds?.onPublished(event);
      if (matches(event, 0, event.length)) rest.push({ partition, offset });
      return 0;
    });
  }
  // Neighbouring events share the reads of their block.
  return rest.sort((a, b) => a.partition.number - b.partition.number || a.offset - b.offset);
}

function* collectOffsets(search: EventSearchGenerator): Generator<undefined, OffsetSet> {
  const offsets = new OffsetSet();
  for (const found of search) {
    if (found === undefined) yield;
    else for (const offset of found.offsets) offsets.add(offset, 1);
  }
  return offsets;
}

function* collect(search: EventSearchGenerator, events: EventLocation[]): Steps<void> {
  for (const found of search) {
    if (found === undefined) yield;
    else for (const offset of found.offsets) events.push({ partition: found.partition, offset });
  }
}
