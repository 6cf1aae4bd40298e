/**
 * Prepares an atomic cancel or reschedule of many events in time slices, so that the operation that
 * applies it is short. The rows of the events are rewritten in a draft (shard/write-draft.ts): first
 * for the pending events, then for those that have fired (drafted-fired-events.ts).
 *
 * The operation selects the same events as it would without preparation. It adds to the draft:
 *
 *   events that fire soon, or have fired meanwhile
 *   the events of workflow runs            their change also changes the run
 *   events that were published meanwhile   found in the blocks after the partition's former end
 *
 * The draft for a debounced publish cancels only pending events, and keeps their times. The publish
 * finds the other events itself, because it may have to spare them.
 */
import { isCronosError } from "../../../base/errors.ts";
import { must } from "../../../base/assert.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Drafted, WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { TopicRef, WithTopicRef } from "../messages/topic-ref.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { storedEventIn } from "../topics/lookup.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import type { Delivery } from "../groups/group.ts";
import { EventBlock } from "../topics/block.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { writeDueSpanRow } from "../topics/due-index.ts";
import type { DueSpan } from "../topics/due-span.ts";
import { countRewrittenBlocks, writeEditedBlock } from "../topics/edited-block.ts";
import type { BlockChange } from "../topics/edited-block.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { firstOffsetFromBlockKey } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { DraftedFiredEvents } from "./drafted-fired-events.ts";
import type { CheckedFiredEvents, DraftedChild } from "./drafted-fired-events.ts";
import {
  lookUpIds,
  scanFired,
  scanRetries,
  searchRepeatedIds,
  unsettledRange,
} from "./event-search.ts";
import type { EventSearchGenerator, FiredRange } from "./event-search.ts";
import {
  blockChangeOf,
  countCancelled,
  fireRescheduled,
  recordChangeHistory,
  reportCancelled,
} from "./pending-event-editor.ts";
import type { EventChange, PendingEventEditorHooks } from "./pending-event-editor.ts";
import { PendingEventSet, spansOfOffsets, spansWithout } from "./pending-event-set.ts";
import type { PartitionEdits } from "./pending-event-set.ts";
import { scanPendingEvents } from "./pending-scan.ts";
import type { MatchingOffsets } from "./pending-scan.ts";
import { compileEventSelector, idMatcher } from "./select.ts";
import type { EventSelection, EventSelectorInput } from "./select.ts";

/** Fewer events are changed within about 20 ms. */
const PREPARED_EVENTS_MIN = 1500;
/** An event that is due sooner is left to the operation, because its firing would end the draft. */
const DUE_MARGIN_MS = 5000;
const STEP_EVENTS = 256;

export interface ChangePreparerDependencies extends PendingEventEditorHooks {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly dedup: DedupIndex;
  readonly backlog: { whenPublished(topic: TopicRef): Promise<void> | undefined };
  readonly open: Iterable<Delivery>;
  results(): {
    readonly waiters: { has(partition: Partition): boolean; wakeAll(): void };
    readonly batches: {
      draftCancelled(draft: WriteDraft, topicId: number, id: string): DraftedChild | undefined;
      countDrafted(tx: Transaction, topicId: number, children: Iterable<DraftedChild>): void;
    };
    reportsEnds(topic: Topic): boolean;
  };
  /** Changes fired events and those that the draft leaves out, and returns their number. */
  finish(
    tx: Transaction,
    events: Pick<CheckedFiredEvents, "known" | "rest">,
    change: EventChange,
  ): number;
}

/** The pending events of one partition that one step has rewritten. */
interface DraftedEdits {
  readonly edits: PartitionEdits;
  readonly addedBytes: number;
  /** The events that the operation must add to the fired log. */
  readonly firing: readonly DueSpan[] | undefined;
}

/** A pending event as it was before the draft cancelled it. */
export interface DraftedPredecessor extends EventLocation {
  readonly stored: StoredEventBytes;
}

interface ChangePlan {
  readonly topic: Topic;
  readonly selection: EventSelection;
  readonly change: BlockChange;
  /** Whether the events are rescheduled to a time that has already come. */
  readonly isDue: boolean;
  /** Whether an event may have a link to a batch or a run that waits for it. */
  readonly reportsEnds: boolean;
  /** The `nextOffset` of each partition when the search began. */
  readonly ends: ReadonlyMap<Partition, number>;
  readonly drafted: DraftedEdits[];
  /** The cancelled pending events that a batch or a run waits for. */
  readonly children: DraftedChild[];
  /** The other selected events. */
  readonly fired: DraftedFiredEvents;
  /** The parts of the fired logs that were searched for a prefix or tags. */
  readonly scanned: Map<Partition, FiredRange>;
  /** The ids that the dedup index does not list completely. */
  readonly often: Set<string>;
  /** The drafted events by id, if the change is the cancel for a debounced publish. */
  readonly predecessors: Map<string, DraftedPredecessor[]> | undefined;
}

interface ChangeToPrepare {
  readonly selector: WithTopicRef<EventSelectorInput>;
  readonly change: EventChange;
  readonly isForDebounce: boolean;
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
    if (ids !== undefined && ids.length >= PREPARED_EVENTS_MIN) return true;
    const { partitions = [], backlog = [] } = this.#deps.catalog.find(topic) ?? {};
    // An unpublished child is published first, and so are all children before it.
    if (backlog.some((set) => ids?.some((id) => set.has(id)) ?? true)) return true;
    if (ids !== undefined) return false;
    let count = 0;
    for (const partition of partitions) {
      const { from, to } = unsettledRange(this.#deps.shard.tip, partition);
      count += partition.pending + to - from;
    }
    return count >= PREPARED_EVENTS_MIN;
  }

  /** The caller must release the result's draft. */
  async prepare(
    selector: WithTopicRef<EventSelectorInput>,
    change: EventChange,
    isForDebounce = false,
  ): Promise<PreparedChange | undefined> {
    const { shard, backlog } = this.#deps;
    // The operation reports the failure, if it lasts.
    await backlog.whenPublished(selector.topic)?.catch(() => {});
    return shard.drafts.build((draft) => this.#plan(draft, { selector, change, isForDebounce }));
  }

  /**
   * Applies the change in the running operation, and returns the number of changed events. Returns
   * undefined, and changes nothing, if the preparation is outdated.
   *
   * A dry run that is undone before anything reads the events needs only the result or the error.
   * With `omitsRows`, the drafted rows are left out.
   */
  apply(tx: Transaction, prepared: PreparedChange, omitsRows = false): number | undefined {
    const { draft, result: plan } = prepared;
    if (this.#isRefusing || !this.#isCurrent(plan) || !draft.isValidAfter(tx)) return undefined;
    const fired = plan.fired.check(tx);
    // Search first, so that events that the draft makes due are not found again.
    const rest = plan.predecessors === undefined ? findRest(tx, plan, fired.rest) : [];
    if (rest === undefined) return undefined;
    try {
      return tx.savepoint(() => {
        if (!omitsRows && !draft.applyTo(tx)) return undefined;
        const count = this.#applyDrafted(tx, plan);
        fired.onApplied();
        const others = this.#deps.finish(tx, { known: fired.known, rest }, plan.change);
        // The last child releases the join, so this must follow a change of the join itself.
        const { batches } = this.#deps.results();
        batches.countDrafted(tx, plan.topic.id, plan.children.concat(fired.children));
        return count + others;
      });
    } catch (error) {
      // A draft may write a row twice, so the change may still fit without it.
      if (isCronosError(error, "TOO_LARGE")) return undefined;
      throw error;
    }
  }

  *#plan(
    draft: WriteDraft,
    { selector, change, isForDebounce }: ChangeToPrepare,
  ): Steps<ChangePlan | undefined> {
    const { shard, catalog } = this.#deps;
    const selection = compileEventSelector(selector);
    const topic = catalog.find(selector.topic);
    if (topic === undefined || topic.away !== undefined) return undefined;
    const now = Math.min(this.#deps.wallNow(), shard.now);
    const isDue = change.kind === "reschedule" && change.at <= now;
    const plan: ChangePlan = {
      topic,
      selection,
      change: blockChangeOf(change, isDue ? shard.now : 0),
      isDue,
      reportsEnds: this.#reportsEnds(topic),
      ends: new Map(topic.partitions.map((partition) => [partition, partition.nextOffset])),
      drafted: [],
      children: [],
      fired: new DraftedFiredEvents(this.#deps, draft, change),
      scanned: new Map(),
      often: new Set(),
      predecessors: isForDebounce ? new Map() : undefined,
    };
    for (const found of this.#search(plan)) {
      if (found === undefined) {
        yield;
        continue;
      }
      const { partition } = found;
      const end = plan.ends.get(partition) ?? 0;
      const offsets = found.offsets.filter((offset) => offset < end);
      for (let at = 0; at < offsets.length; at += STEP_EVENTS) {
        this.#draft(draft, plan, { partition, offsets: offsets.slice(at, at + STEP_EVENTS) });
        yield;
      }
    }
    if (!isOfRuns(plan)) yield* plan.fired.write((event) => this.#draftChild(draft, plan, event));
    return plan;
  }

  *#search({ topic, selection, often, ends, scanned }: ChangePlan): EventSearchGenerator {
    const { shard, dedup } = this.#deps;
    if (selection.kind === "ids") {
      const { ids } = selection;
      return yield* lookUpIds(shard.tip, dedup, { topic, ids, often, unknown: new Set() });
    }
    const view = shard.tipSnapshot();
    for (const partition of ends.keys()) scanned.set(partition, unsettledRange(view, partition));
    try {
      for (const range of scanned.values()) {
        yield* scanPendingEvents(view, range.partition, selection.matches);
        yield* scanFired(view, range, selection.matches);
      }
    } finally {
      view.release();
    }
  }

  #draft(draft: WriteDraft, plan: ChangePlan, { partition, offsets }: MatchingOffsets): void {
    const { change, isDue, predecessors } = plan;
    const events = new PendingEventSet(draft, this.#deps.wallNow() + DUE_MARGIN_MS);
    for (const offset of offsets) {
      const location = { partition, offset };
      const isDrafted = mayDraft(plan) && events.add(location);
      if (!isDrafted && predecessors === undefined) plan.fired.add(location);
    }
    for (const edits of events.partitions()) {
      const changed = Float64Array.from(edits.offsets).sort();
      for (const [key, span] of edits.spans) {
        draft.delete(key);
        for (const rest of spansWithout(span, changed)) writeDueSpanRow(draft, partition, rest);
      }
      edits.spans.clear();
      let addedBytes = 0;
      for (const { block, isChanged } of edits.blocks.values()) {
        addedBytes += writeEditedBlock(draft, partition, { block, isChanged, change });
        for (let k = isChanged.indexOf(1); k >= 0; k = isChanged.indexOf(1, k + 1)) {
          const child = this.#draftChild(draft, plan, block.event(k));
          if (child !== undefined) plan.children.push(child);
          if (predecessors === undefined) continue;
          const offset = block.firstOffset + k;
          const event = { partition, offset, stored: must(storedEventIn(block, offset)) };
          pushToMapList(predecessors, eventIdOf(block.event(k)), event);
        }
      }
      const moved = change.kind === "cancel" ? [] : spansOfOffsets(changed, change.due);
      if (!isDue) for (const span of moved) writeDueSpanRow(draft, partition, span);
      plan.drafted.push({ edits, addedBytes, firing: isDue ? moved : undefined });
    }
  }

  /** A full disk accepts a change by the size of its writes, and a draft may have more of them. */
  get #isRefusing(): boolean {
    return this.#deps.shard.cause !== undefined;
  }

  /** A batch does not notice that a child is rescheduled. */
  #draftChild(draft: WriteDraft, plan: ChangePlan, event: Uint8Array): DraftedChild | undefined {
    if (!plan.reportsEnds || plan.change.kind !== "cancel") return undefined;
    return this.#deps.results().batches.draftCancelled(draft, plan.topic.id, eventIdOf(event));
  }

  #reportsEnds(topic: Topic): boolean {
    return this.#deps.results().reportsEnds(topic);
  }

  #isCurrent(plan: ChangePlan): boolean {
    const { topic, ends, drafted, isDue, change } = plan;
    if (this.#deps.catalog.find(topic.ref) !== topic || topic.away !== undefined) return false;
    if (topic.backlog.length > 0 || this.#reportsEnds(topic) !== plan.reportsEnds) return false;
    // The clock may have been set back.
    if (isDue && change.kind === "reschedule" && change.at > this.#deps.wallNow()) return false;
    if (drafted.length > 0 && !mayDraft(plan)) return false;
    return [...ends.keys()].every((partition) => topic.partitionAt(partition.number) === partition);
  }

  /** Does for the drafted events what PendingEventEditor does besides writing their rows. */
  #applyDrafted(tx: Transaction, { topic, drafted, change }: ChangePlan): number {
    const hooks = this.#deps;
    const partitions = new Set<Partition>();
    let count = 0;
    for (const { edits, addedBytes, firing } of drafted) {
      const { partition, offsets } = edits;
      partitions.add(partition);
      count += offsets.length;
      countRewrittenBlocks(tx, partition, addedBytes);
      recordChangeHistory(tx, edits, { change, history: hooks.history });
      if (change.kind === "cancel") countCancelled(tx, partition, offsets.length);
      else if (firing === undefined) tx.onApplied(() => hooks.onScheduled(partition, change.due));
      else fireRescheduled(tx, partition, { spans: firing, at: change.at, hooks });
    }
    const { waiters } = hooks.results();
    for (const partition of partitions) putPartitionCheckpoint(tx, partition);
    // The partitions share one histogram, which the next request of a monitor builds again.
    if (count > 0) tx.onApplied(() => topic.partitions.forEach((it) => (it.dueTally = undefined)));
    if ([...partitions].some((each) => waiters.has(each))) tx.onApplied(() => waiters.wakeAll());
    if (change.kind === "cancel")
      tx.onDurable(() => void runInSlices(forgetIds(drafted, hooks), hooks.clock));
    return count;
  }
}

/** A change of a run's event also changes the run. */
function isOfRuns({ topic, reportsEnds }: ChangePlan): boolean {
  return reportsEnds && topic.name.startsWith(WORKFLOW_TOPIC_PREFIX);
}

/** An ordered group needs all pending events that become due together to have the same due time. */
function mayDraft(plan: ChangePlan): boolean {
  return !isOfRuns(plan) && !(plan.isDue && plan.topic.hasOrderedGroup);
}

/** This may come late, because an entry of the dedup index is only a hint. */
function* forgetIds(drafted: readonly DraftedEdits[], hooks: PendingEventEditorHooks): Steps<void> {
  for (const { edits } of drafted) {
    reportCancelled(edits, hooks);
    yield;
  }
}

/** Adds the events that the draft has not seen. Returns undefined if that needs a new search. */
function findRest(
  view: ReadView,
  plan: ChangePlan,
  rest: EventLocation[],
): EventLocation[] | undefined {
  const { topic, selection, ends, scanned } = plan;
  const matches = selection.kind === "ids" ? idMatcher(selection.ids) : selection.matches;
  const addAll = (search: EventSearchGenerator): void => {
    for (const found of search) {
      if (found === undefined) continue;
      for (const offset of found.offsets) rest.push({ partition: found.partition, offset });
    }
  };
  addAll(searchRepeatedIds(view, topic, plan.often));
  for (const partition of topic.partitions) {
    if (selection.kind === "matching") {
      const { from, to } = unsettledRange(view, partition);
      const seen = scanned.get(partition) ?? { from, to: from };
      // A seek or a new group may have made earlier events unfinished.
      addAll(scanFired(view, { partition, from, to: seen.from }, matches));
      addAll(scanFired(view, { partition, from: Math.max(from, seen.to), to }, matches));
      addAll(scanRetries(view, partition, matches));
    }
    let offset = ends.get(partition) ?? 0;
    const start = partition.blocksPrefix + encodeKeyU48(offset);
    for (const [key, row] of view.range(start, partition.blocksEnd)) {
      const block = new EventBlock(row, firstOffsetFromBlockKey(key));
      if (block.firstOffset !== offset) return undefined;
      for (let k = 0; k < block.count; k++, offset++) {
        // Retention has left only the id, but the event may still wait for a retry.
        if (block.isRemoved(k)) return undefined;
        const from = block.start(k);
        const isSelected = !block.isGone(k) && matches(block.bytes, from, from + block.length(k));
        if (isSelected) rest.push({ partition, offset });
      }
    }
    if (offset !== partition.nextOffset) return undefined;
  }
  // Neighbouring events share the reads of their block.
  return rest.sort((a, b) => a.partition.number - b.partition.number || a.offset - b.offset);
}
