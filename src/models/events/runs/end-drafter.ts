/**
 * Drafts what a large cancel or reschedule does to runs, batches and waiting steps. See
 * changes/drafted-ends.ts.
 *
 * Invariant: the result is that of handling the drafted ends first, and then the dropped ones. An end
 * that would change the event of another run or job is dropped at once.
 */
import { must } from "../../../base/assert.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart } from "../../../shard/write-draft.ts";
import type { DraftedEnd, DraftedEnds, DraftEnd, EndsToDraft } from "../changes/drafted-ends.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import { readResultRow } from "../results/result-row.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { decodeJsonRowValue } from "../topics/rows.ts";
import { eventOfRunEnded } from "./claim-run.ts";
import { DraftedReports } from "./drafted-reports.ts";
import type { ReportDependencies } from "./drafted-reports.ts";
import type { RunDependencies, RunEvents } from "./run-dependencies.ts";
import { isWorkflowTopic, runRowKey } from "./run-keys.ts";
import { RunRehearsal, unexpectedInDraft } from "./run-rehearsal.ts";
import type { Rehearsed } from "./run-rehearsal.ts";
import { canMoveStart, setStart } from "./start-run.ts";

/** What a run counts as in a StepMeter. */
const RUN_BYTES = 2048;
const cancelled: BatchChildOutcome = { state: "cancelled" };

export interface EndDrafterDependencies extends ReportDependencies {
  readonly runs: RunDependencies;
  readonly changes: CancelRescheduleService;
}

interface End {
  part: DraftPart;
  readonly id: string;
  readonly partition: number;
  readonly offset: number;
}

/** What the change of a run does besides writing its rows. */
interface RunEffects {
  /** The event with which a worker undoes the run's steps. */
  event?: EventFields;
  outcome?: BatchChildOutcome;
}

export class EndDrafter implements DraftedEnds {
  readonly #deps: EndDrafterDependencies;
  readonly #target: EndsToDraft;
  readonly #reports: DraftedReports;
  readonly #rehearsal: RunRehearsal;
  readonly #ends = new Map<string, End>();
  readonly #runs: { part: DraftPart; run: Rehearsed<RunEffects> }[] = [];
  /** The cancelled runs that hold a slot of a key, and those that wait for one, by key. */
  readonly #holding = new Map<string, End[]>();
  readonly #queued = new Map<string, End[]>();
  #effects: RunEffects = {};

  constructor(deps: EndDrafterDependencies, target: EndsToDraft) {
    this.#deps = deps;
    this.#target = target;
    this.#reports = new DraftedReports(deps, target.draft, target.topic);
    const recording: RunDependencies = {
      ...deps.runs,
      events: recordingEvents((event) => (this.#effects.event = event)),
      send: () => unexpectedInDraft("send a message"),
      reportEnd: (_tx, _event, outcome) => (this.#effects.outcome = outcome),
    };
    this.#rehearsal = new RunRehearsal(recording, target.draft, deps.tip);
  }

  readonly add: DraftEnd = (event, { partition, offset }) => {
    const { draft } = this.#target;
    const id = eventIdOf(event);
    const end = { part: draft.beginPart(), id, partition: partition.number, offset };
    if (this.#ends.has(id)) draft.drop(end.part);
    else this.#ends.set(id, end);
    return end;
  };

  *write(): Steps<void> {
    yield* forEachInSteps(this.#ends.values(), (end) => this.#writeEnd(end));
    // A slot is released after the queued runs have left, so that it does not pass to one of them.
    yield* forEachInSteps(this.#holders(), ([key, end]) => this.#writeEnd(end, key));
  }

  onPublished(event: Uint8Array): void {
    const end = this.#ends.get(eventIdOf(event));
    if (end !== undefined) this.#target.draft.drop(end.part);
  }

  check(tx: Transaction): void {
    this.#reports.check(tx);
    for (const [key, queued] of this.#queued) {
      const holder = queued.some(({ part }) => part.isDropped) && this.#holding.get(key)?.[0];
      if (holder) this.#target.draft.drop(holder.part);
    }
  }

  finishRuns(tx: Transaction): void {
    const { topic } = this.#target;
    const runs = this.#runs.filter(({ part }) => !part.isDropped).map(({ run }) => run);
    this.#rehearsal.finish(tx, topic, runs);
    const events: EventFields[] = [];
    for (const { result } of runs) if (result.event !== undefined) events.push(result.event);
    this.#deps.runs.events.publishAll(tx, topic, events);
  }

  report(tx: Transaction, kept: readonly DraftedEnd[]): void {
    const { topic, change } = this.#target;
    for (const { part, id, partition, offset } of kept as readonly End[]) {
      if (!part.isDropped) continue;
      this.#deps.results.changed(tx, { topic, id, position: { partition, offset } }, change);
    }
    this.#reports.finish(tx);
  }

  /** The holders of a key's slots write the same row, so they share a part. */
  *#holders(): Generator<[key: string, End]> {
    for (const [key, ends] of this.#holding) {
      const part = this.#target.draft.beginPart();
      for (const end of ends) yield [key, Object.assign(end, { part })];
    }
  }

  /** Returns the cost for a StepMeter. */
  #writeEnd(end: End, heldKey?: string): number {
    const { draft, topic, change, isReplacing } = this.#target;
    if (end.part.isDropped) return 0;
    draft.resumePart(end.part);
    const key = isWorkflowTopic(topic) ? runRowKey(topic.id, end.id) : undefined;
    const stored = key === undefined ? undefined : this.#deps.tip.get(key);
    const row = stored && decodeJsonRowValue<RunRow>(stored);
    const isCancel = change.kind === "cancel";
    if (isCancel && !isReplacing && row?.slot !== undefined && row.key !== heldKey) {
      // The id belongs to a new run since the first pass.
      if (heldKey !== undefined) draft.drop(end.part);
      else pushToMapList(row.slot === "held" ? this.#holding : this.#queued, must(row.key), end);
      if (row.slot === "held" || heldKey !== undefined) return 0;
    }
    if (key !== undefined) draft.getChecked(key);
    if (row === undefined) {
      if (isCancel) this.#reports.write(end, cancelled);
      return 0;
    }
    const isChanged = isCancel ? !isReplacing : canMoveStart(row);
    if (isChanged && !this.#writeRun(end, row)) draft.drop(end.part);
    return RUN_BYTES;
  }

  /** Returns false if the operation must change the run. */
  #writeRun(end: End, row: RunRow): boolean {
    const { topic, change } = this.#target;
    const { changes, tip } = this.#deps;
    // These runs also change the deployment, a dead letter or the topic's settings.
    if (!isRunUnfinished(row) || row.isUncounted === true || row.deadLetter !== undefined)
      return false;
    if (topic.jobs.hasRunRows !== true) return false;
    const others = changes
      .locationsOf(topic, end.id)
      .filter((it) => it.offset !== end.offset || it.partition.number !== end.partition);
    if (others.some((location) => changes.isUnfinishedAt(location))) return false;
    const run = this.#rehearsal.run(topic, (op): RunEffects => {
      const opened = must(op.find(end.id));
      this.#effects = {};
      if (change.kind === "cancel") eventOfRunEnded(opened, end, cancelled);
      else setStart(opened, change.due);
      return this.#effects;
    });
    if (run === undefined) return false;
    const { event, outcome } = run.result;
    // The new event takes over the last progress report, in a row that is named by its offset.
    if (event && others.some((it) => readResultRow(tip, it)?.progress !== undefined)) return false;
    if (outcome !== undefined && outcome.state !== "cancelled") return false;
    if (outcome !== undefined) this.#reports.write(end, outcome);
    this.#runs.push({ part: end.part, run });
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
    find: unexpected,
    purgeDeadLetter: unexpected,
    wakeReaders: unexpected,
  };
}
