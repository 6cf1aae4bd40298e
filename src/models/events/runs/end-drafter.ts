/**
 * Drafts what a large cancel or reschedule does to runs, batches and waiting steps. See
 * changes/drafted-ends.ts.
 *
 * Invariant: an end changes no other run or job. It stores a message for each of those in its part
 * of the draft, and the outbox delivers them after the operation.
 */
import { must } from "../../../base/assert.ts";
import { forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart } from "../../../shard/write-draft.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DraftedEnd, DraftedEnds, DraftEnd, EndsToDraft } from "../changes/drafted-ends.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { readOrigin } from "../messages/schedule-time.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import type { DraftedChild } from "../results/batches.ts";
import type { EventResultStore } from "../results/event-results.ts";
import type { OutboxMessage } from "../results/outbox.ts";
import { lastProgressAt, putResultRow } from "../results/result-row.ts";
import type { ResultRow } from "../results/result-row.ts";
import { areTopicsBeingPurged } from "../results/topic-purge.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import { decodeJsonRowValue } from "../topics/rows.ts";
import { eventOfRunEnded } from "./claim-run.ts";
import type { RunCancellation } from "./run-cancellation.ts";
import type { RunDependencies, RunEvents } from "./run-dependencies.ts";
import { isWorkflowTopic, runRowKey } from "./run-keys.ts";
import { RunRehearsal, unexpectedInDraft } from "./run-rehearsal.ts";
import type { Rehearsed } from "./run-rehearsal.ts";
import { canMoveStart, setStart } from "./start-run.ts";

/** What a run and a message count as in a StepMeter. */
const RUN_BYTES = 2048;
const MESSAGE_BYTES = 256;
const cancelled: BatchChildOutcome = { state: "cancelled" };

export interface EndDrafterDependencies {
  readonly tip: ReadView;
  readonly results: EventResultStore;
  readonly runs: RunDependencies;
  readonly changes: CancelRescheduleService;
}

export interface RunEndsToDraft extends EndsToDraft {
  /** It is set if the cancel stands for commands on these runs. */
  readonly runs?: RunCancellation | undefined;
}

interface End {
  readonly part: DraftPart;
  readonly id: string;
  readonly partition: number;
  readonly offset: number;
  readonly origin: number | undefined;
}

/** What the change of a run does besides writing its rows. */
interface RunEffects {
  /** The event with which a worker undoes the run's steps. */
  event?: EventFields;
  /** The progress report that this event takes over. */
  progress?: ResultRow | undefined;
  outcome?: BatchChildOutcome;
}

export class EndDrafter implements DraftedEnds {
  readonly #deps: EndDrafterDependencies;
  readonly #target: RunEndsToDraft;
  readonly #rehearsal: RunRehearsal;
  readonly #ends = new Map<string, End>();
  readonly #runs: { id: string; part: DraftPart; run: Rehearsed<RunEffects> }[] = [];
  readonly #children: { part: DraftPart; child: DraftedChild }[] = [];
  #messageCount = 0;
  #effects: RunEffects = {};

  constructor(deps: EndDrafterDependencies, target: RunEndsToDraft) {
    this.#deps = deps;
    this.#target = target;
    const recording: RunDependencies = {
      ...deps.runs,
      events: recordingEvents((event) => (this.#effects.event = event)),
      send: (_tx, message) => this.#writeMessage(message),
      reportEnd: (_tx, _event, outcome) => (this.#effects.outcome = outcome),
    };
    this.#rehearsal = new RunRehearsal(recording, target.draft, deps.tip);
  }

  readonly add: DraftEnd = (event, { partition, offset }) => {
    const { draft } = this.#target;
    const id = eventIdOf(event);
    const origin = readOrigin(event, 0, event.length);
    const end = { part: draft.beginPart(), id, partition: partition.number, offset, origin };
    if (this.#ends.has(id)) draft.drop(end.part);
    else this.#ends.set(id, end);
    return end;
  };

  *write(): Steps<void> {
    yield* forEachInSteps(this.#ends.values(), (end) => {
      const before = this.#messageCount;
      return this.#writeEnd(end) + (this.#messageCount - before) * MESSAGE_BYTES;
    });
  }

  *spare(view: ReadView): Steps<ReadonlySet<string>> {
    const { runs } = this.#target;
    return runs === undefined ? new Set() : yield* runs.spare(view, this.#draftedIds());
  }

  onPublished(event: Uint8Array): void {
    const end = this.#ends.get(eventIdOf(event));
    if (end !== undefined) this.#target.draft.drop(end.part);
  }

  *check(tx: Transaction, kept: readonly DraftedEnd[]): Steps<void> {
    const { draft, topic, runs } = this.#target;
    // A purge discards messages when they are sent.
    if (this.#messageCount > 0 && areTopicsBeingPurged(tx, topic.namespaceId))
      for (const { part } of this.#ends.values()) draft.drop(part);
    if (runs === undefined) return;
    const progressOf = (id: string) =>
      lastProgressAt(tx, this.#deps.changes.locationsOf(topic, id, tx));
    yield* runs.begin(this.#draftedIds(), progressOf);
    // The draft cannot leave out an event that is still pending.
    if (kept.some(({ id }) => runs.spared.has(id))) draft.release();
  }

  #draftedIds(): Set<string> {
    return new Set(this.#runs.filter(({ part }) => !part.isDropped).map(({ id }) => id));
  }

  *finishRuns(tx: Transaction): Steps<void> {
    if (this.#messageCount > 0) {
      // A cancel must succeed on a full disk.
      tx.useReserve();
      this.#deps.results.outbox.deliverAfter(tx);
    }
    const runs = this.#runs.filter(({ part }) => !part.isDropped).map(({ run }) => run);
    this.#rehearsal.finish(tx, this.#target.topic, runs);
    yield* this.#publishUndoEvents(tx, runs);
  }

  *report(tx: Transaction, kept: readonly DraftedEnd[]): Steps<void> {
    const { topic, change } = this.#target;
    const meter = new StepMeter();
    for (const { part, id, partition, offset, origin } of kept as readonly End[]) {
      if (!part.isDropped) continue;
      this.#deps.results.changed(
        tx,
        { topic, id, position: { partition, offset }, origin },
        change,
      );
      if (meter.add(RUN_BYTES)) yield;
    }
    const children = this.#children.filter(({ part }) => !part.isDropped).map((it) => it.child);
    this.#deps.results.batches.countDrafted(tx, topic.id, children);
  }

  *#publishUndoEvents(tx: Transaction, runs: readonly Rehearsed<RunEffects>[]): Steps<void> {
    const { topic } = this.#target;
    const events: EventFields[] = [];
    const reports = new Map<string, ResultRow>();
    for (const { event, progress } of runs.map(({ result }) => result)) {
      if (event === undefined) continue;
      events.push(event);
      if (progress !== undefined) reports.set(event.id, progress);
    }
    const firstOffsets = topic.partitions.map((it) => [it, it.nextOffset] as const);
    yield* this.#deps.runs.events.publishAll(tx, topic, events);
    if (reports.size === 0) return;
    // Reading the new blocks is much faster than looking up each id.
    const blocks = new RecentBlocks();
    const meter = new StepMeter();
    for (const [partition, first] of firstOffsets) {
      for (let offset = first; offset < partition.nextOffset; offset++) {
        const { bytes, idStart, idEnd } = must(
          storedEventIn(blocks.find(tx, partition, offset), offset),
        );
        const report = reports.get(bytes.toString("utf8", idStart, idEnd));
        if (report !== undefined) putResultRow(tx, { partition, offset }, report);
        if (meter.add(report?.progress?.length ?? 0)) yield;
      }
    }
  }

  #writeMessage(message: OutboxMessage): void {
    this.#deps.results.outbox.write(this.#target.draft, message);
    this.#messageCount++;
  }

  /** Reports to the batch or step that waits for the run or job. */
  #writeReport({ id, part, partition, offset }: End, outcome: BatchChildOutcome): void {
    const { draft, topic } = this.#target;
    const event = { topicId: topic.id, id, position: { partition, offset } };
    const child = this.#deps.results.batches.draftCancelled(draft, event, outcome);
    if (child === "undrafted") draft.drop(part);
    else if (typeof child === "object" && "kind" in child) this.#writeMessage(child);
    else if (child !== undefined) this.#children.push({ part, child });
  }

  /** Returns the cost for a StepMeter. */
  #writeEnd(end: End): number {
    const { draft, topic, change, isReplacing } = this.#target;
    if (end.part.isDropped) return 0;
    draft.resumePart(end.part);
    const stored = isWorkflowTopic(topic)
      ? draft.getChecked(runRowKey(topic.id, end.id))
      : undefined;
    const row = stored && decodeJsonRowValue<RunRow>(stored);
    const isCancel = change.kind === "cancel";
    if (row === undefined) {
      if (isCancel && !isReplacing) this.#writeReport(end, cancelled);
      return 0;
    }
    const isChanged = isCancel ? !isReplacing : canMoveStart(row);
    if (isChanged && !this.#writeRun(end, row)) draft.drop(end.part);
    return RUN_BYTES;
  }

  /** Returns false if the operation must change the run. */
  #writeRun(end: End, row: RunRow): boolean {
    const { draft, topic, change, runs } = this.#target;
    const { changes } = this.#deps;
    // These runs also change the deployment, a dead letter or the topic's settings.
    if (!isRunUnfinished(row) || row.isUncounted === true || row.deadLetter !== undefined)
      return false;
    if (topic.jobs.hasRunRows !== true || runs?.accepts(row) === false) return false;
    const places = changes.locationsOf(topic, end.id);
    const others = places.filter(
      (it) => it.offset !== end.offset || it.partition.number !== end.partition,
    );
    if (others.some((location) => changes.isUnfinishedAt(location))) return false;
    const run = this.#rehearsal.run(topic, (op): RunEffects => {
      const opened = must(op.find(end.id));
      this.#effects = {};
      if (runs !== undefined) runs.stop(opened);
      else if (change.kind === "cancel") eventOfRunEnded(opened, end, cancelled);
      else setStart(opened, change.due);
      return this.#effects;
    });
    if (run === undefined) return false;
    const { event, outcome } = run.result;
    const checked = { get: draft.getChecked.bind(draft) };
    if (event !== undefined) run.result.progress = lastProgressAt(checked, runs ? places : others);
    if (outcome !== undefined && outcome.state !== "cancelled") return false;
    if (outcome !== undefined) this.#writeReport(end, outcome);
    this.#runs.push({ id: end.id, part: end.part, run });
    return true;
  }
}

/** The draft already removes the run's only unfinished event, so there is nothing to cancel. */
function recordingEvents(onPublished: (event: EventFields) => void): RunEvents {
  const unexpected = (): never => unexpectedInDraft("use other events");
  return {
    cancel: () => {},
    replace: (_tx, _topic, event) => onPublished(event),
    check: unexpected,
    publish: unexpected,
    publishAll: unexpected,
    settle: unexpected,
    delivered: unexpected,
    msSinceLost: unexpected,
    isIdKnown: unexpected,
    find: unexpected,
    findLinked: unexpected,
    cancelLinked: unexpected,
    cancelSuccessor: unexpected,
    purgeDeadLetter: unexpected,
    wakeReaders: unexpected,
  };
}
