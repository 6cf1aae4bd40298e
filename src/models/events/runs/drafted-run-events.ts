/**
 * What drafted starts and signals do to the events of one workflow (drafted-commands.ts). A new event
 * is kept for the operation. The event of a run that wakes is cancelled in the run's part of the draft.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { pushToMapList } from "../../../base/maps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { WriteDraft } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { BlockEdit } from "../changes/pending-event-set.ts";
import { REPLACED_ENTRIES_PER_ID_MAX } from "../dedup/dedup.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { EventResultStore } from "../results/event-results.ts";
import { lastProgressAt, updateResultRow } from "../results/result-row.ts";
import type { ResultRow } from "../results/result-row.ts";
import { dueSpanKey, findDueSpanStartingAt } from "../topics/due-index.ts";
import { writeEditedBlock } from "../topics/edited-block.ts";
import { eventsFrom, findBlock } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { isWaitingJoin } from "../messages/waiting-join.ts";
import type { Topic } from "../topics/topic.ts";
import type { RunDependencies, RunEvents } from "./run-dependencies.ts";

/** Ends a rehearsal. No client sees it. */
export const notDraftable = new CronosError("CONFLICT", "The command cannot be drafted");
const cancel = { kind: "cancel" } as const;
const STEP_EVENTS = 512;
const onlyEvent = Uint8Array.of(1);

export interface DraftedRunEventsDependencies {
  readonly tip: ReadView;
  readonly runs: RunDependencies;
  readonly changes: CancelRescheduleService;
  readonly results: EventResultStore;
}

interface CancelledEvent extends EventLocation, BlockEdit {
  readonly addedBytes: number;
}

export interface DraftedRunEvent {
  readonly fields: EventFields;
  /** It is undefined for the first event of a run. */
  readonly replaced?: CancelledEvent;
  readonly progress?: ResultRow | undefined;
}

export class DraftedRunEvents {
  readonly recorder: RunEvents;
  readonly #deps: DraftedRunEventsDependencies;
  readonly #draft: WriteDraft;
  /** The `nextOffset` of each partition that had events when the draft began. */
  readonly #ends: ReadonlyMap<Partition, number>;
  #topic: Topic;
  #recorded: DraftedRunEvent | undefined;
  #queued: DraftedRunEvent[] = [];

  constructor(deps: DraftedRunEventsDependencies, draft: WriteDraft, topic: Topic) {
    this.#deps = deps;
    this.#draft = draft;
    this.#topic = topic;
    const used = topic.partitions.filter(({ nextOffset }) => nextOffset > 0);
    this.#ends = new Map(used.map((partition) => [partition, partition.nextOffset]));
    this.recorder = {
      check: (event) => deps.runs.events.check(event),
      find: (_view, _topic, id) =>
        deps.changes.locationsOf(topic, id).length > 0 ? refuse() : undefined,
      publish: (_tx, _topic, fields) => (this.#recorded = { fields }),
      replace: (tx, _topic, fields) => (this.#recorded = this.#replace(tx, fields)),
      cancel: refuse,
      isIdKnown: (_view, _topic, id) =>
        deps.changes.isKnown(topic.ref, Buffer.from(id)) && refuse(),
      findLinked: refuse,
      cancelLinked: refuse,
      cancelSuccessor: refuse,
      publishAll: refuse,
      settle: refuse,
      delivered: refuse,
      msSinceLost: refuse,
      purgeDeadLetter: refuse,
      wakeReaders: refuse,
    };
  }

  /** Returns the event of the last rehearsal, if it has one. */
  takeRecorded(): DraftedRunEvent | undefined {
    const recorded = this.#recorded;
    this.#recorded = undefined;
    return recorded;
  }

  /** Begins an operation. Returns false if the topic's partitions were replaced. */
  begin(topic: Topic): boolean {
    this.#topic = topic;
    this.#queued = [];
    return [...this.#ends.keys()].every((it) => topic.partitionAt(it.number) === it);
  }

  *idsPublishedMeanwhile(view: ReadView): Generator<string> {
    for (const partition of this.#topic.partitions) {
      for (const { event } of eventsFrom(view, partition, this.#ends.get(partition) ?? 0))
        yield eventIdOf(event);
    }
  }

  /** Completes the cancels of the events that these replace, after the draft was applied. */
  finishCancels(tx: Transaction, events: readonly DraftedRunEvent[]): void {
    const byPartition = new Map<Partition, CancelledEvent[]>();
    for (const { replaced } of events)
      if (replaced) pushToMapList(byPartition, replaced.partition, replaced);
    const written = Array.from(byPartition, ([partition, blocks]) => ({
      partition,
      blocks,
      offsets: Float64Array.from(blocks, ({ offset }) => offset),
      addedBytes: blocks.reduce((sum, { addedBytes }) => sum + addedBytes, 0),
    }));
    const how = { topic: this.#topic, change: cancel, isDue: false };
    if (written.length > 0) this.#deps.changes.preparer.finishPending(tx, how, written);
  }

  /** The next flush() publishes the event. */
  queue(event: DraftedRunEvent): void {
    this.#queued.push(event);
  }

  *flush(tx: Transaction): Steps<void> {
    const queued = this.#queued.splice(0);
    for (let from = 0; from < queued.length; from += STEP_EVENTS) {
      yield* this.#publish(tx, queued.slice(from, from + STEP_EVENTS));
      yield;
    }
  }

  *#publish(tx: Transaction, queued: readonly DraftedRunEvent[]): Steps<void> {
    const { runs, results } = this.#deps;
    yield* runs.events.publishAll(
      tx,
      this.#topic,
      queued.map(({ fields }) => fields),
    );
    for (const { fields, progress } of queued) {
      if (progress !== undefined)
        updateResultRow(tx, must(results.find(tx, this.#topic, fields.id)).place, progress);
    }
  }

  /** A suspended run's event was published alone, so it shares no row with another part. */
  #replace(view: ReadView, fields: EventFields): DraftedRunEvent {
    const { changes, tip } = this.#deps;
    const places = changes.locationsOf(this.#topic, fields.id);
    const [location, other] = places.filter((it) => changes.isUnfinishedAt(it));
    if (location === undefined || other !== undefined) return refuse();
    const { partition, offset } = location;
    const block = findBlock(tip, partition, offset);
    if (block?.count !== 1) return refuse();
    // Only the operation passes a join's mark on to the next event.
    const event = block.event(0);
    if (isWaitingJoin(event, 0, event.length)) return refuse();
    const span = findDueSpanStartingAt(tip, partition, { due: block.due(0), offset });
    if (span?.count !== 1) return refuse();
    if (places.length > REPLACED_ENTRIES_PER_ID_MAX)
      changes.dropAllReplaced(this.#topic.ref, [fields.id]);
    this.#draft.delete(dueSpanKey(partition, span.due, offset));
    const isChanged = onlyEvent;
    const addedBytes = writeEditedBlock(this.#draft, partition, {
      block,
      isChanged,
      change: cancel,
    });
    const replaced = { partition, offset, block, isChanged, addedBytes };
    return { fields, replaced, progress: lastProgressAt(view, places) };
  }
}

function refuse(): never {
  throw notDraftable;
}
