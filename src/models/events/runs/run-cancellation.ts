/**
 * Makes a drafted cancel of events stand for `cancelRun` commands. A run that merely loses its event
 * can be retried, whereas these runs get the command's stop.
 */
import { must } from "../../../base/assert.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { putResultRow } from "../results/result-row.ts";
import type { ResultRow } from "../results/result-row.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import type { Topic } from "../topics/topic.ts";
import { cancelRun } from "./end-run.ts";
import type { OpenRun } from "./open-run.ts";
import { runRowKey } from "./run-keys.ts";

export class RunCancellation {
  readonly topic: Topic;
  /** The runs whose events are selected. */
  readonly ids = new Set<string>();
  /** The runs that the running operation has cancelled. The others still need their command. */
  cancelled = new Set<string>();
  spared: ReadonlySet<string> = new Set();
  readonly #undo: boolean;
  /** The progress of the runs that the draft leaves out. Their events are gone when they stop. */
  #reports = new Map<string, ResultRow | undefined>();

  constructor(topic: Topic, undo: boolean) {
    this.topic = topic;
    this.#undo = undo;
  }

  /** Whether the command would reply true and remove the run's event. */
  accepts(row: RunRow | undefined): boolean {
    if (row === undefined || !isRunUnfinished(row)) return false;
    const keepsEvent = this.#undo && row.state === "running" && row.hasUndo === true;
    return !keepsEvent && row.stop === undefined && row.documentSignals === undefined;
  }

  select(view: ReadView, id: string): void {
    if (this.#acceptsStored(view, id)) this.ids.add(id);
  }

  /** Finds the runs that have changed since they were selected, and must now keep their event. */
  *spare(view: ReadView, drafted: ReadonlySet<string>): Steps<ReadonlySet<string>> {
    const others = [...this.ids].filter((id) => !drafted.has(id));
    const accepted = yield* mapInSteps(others, (id) => this.#acceptsStored(view, id));
    return (this.spared = new Set(others.filter((_, at) => !accepted[at])));
  }

  /** Begins an operation, after spare(). */
  *begin(drafted: Set<string>, progressOf: (id: string) => ResultRow | undefined): Steps<void> {
    this.cancelled = drafted;
    const others = [...this.ids].filter((id) => !drafted.has(id) && !this.spared.has(id));
    this.#reports = new Map(yield* mapInSteps(others, (id) => [id, progressOf(id)] as const));
  }

  stop(run: OpenRun): void {
    cancelRun(run, { state: "cancelled", skipsUndo: this.#undo ? undefined : true }, true);
  }

  /** Stops a selected run that the draft has left out. Returns false for any other run. */
  onEventCancelled(run: OpenRun): boolean {
    const { op, id, row } = run;
    if (op.topic !== this.topic || !this.ids.has(id) || this.spared.has(id)) return false;
    if (!isRunUnfinished(row) || row.stop !== undefined) return false;
    this.stop(run);
    const report = this.#reports.get(id);
    if (report !== undefined && isRunUnfinished(row)) {
      const { partition, offset } = must(op.deps.events.find(op.tx, op.topic, id)).position;
      putResultRow(op.tx, { partition: op.topic.partition(partition), offset }, report);
    }
    this.cancelled.add(id);
    return true;
  }

  #acceptsStored(view: ReadView, id: string): boolean {
    return this.accepts(readJsonRow<RunRow>(view, runRowKey(this.topic.id, id)));
  }
}
