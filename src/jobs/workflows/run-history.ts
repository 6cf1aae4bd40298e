/**
 * A worker's in-memory copy of a run's document.
 *
 * Invariant: a write succeeds only if nobody has claimed or cancelled the run since the previous
 * write, and the outcome of the previous write is known. So two workers that both believe they own
 * the run never commit the same step.
 */
import { must } from "../../base/assert.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import type { AnyDocument } from "../../engine/documents/library/document-types.ts";
import type { Awaitable, JobStore, JobTransaction } from "../job-store.ts";
import { chainAwaitable } from "../job-store.ts";
import type { RunRecord, WorkflowRunRef, SignalRecord, StepRecord } from "./run-record.ts";
import {
  runHistoryLimits,
  workflowStorageName,
  isRunUnfinished,
  formatRunLabel,
} from "./run-record.ts";

export type StepOutcome = Pick<StepRecord, "result" | "error" | "stack" | "received">;

type Fields = Partial<RunRecord>;
type Source = Pick<JobTransaction, "bucket">;

/** Thrown when the run has been cancelled, or claimed by another worker. */
export class RunOwnershipLostError extends Error {
  override name = "RunTakenError";
}

export class RunHistory {
  readonly run: WorkflowRunRef;
  /** The document at the time when this worker claimed the run. */
  readonly record: RunRecord;
  readonly steps: StepRecord[];
  signals: readonly SignalRecord[];
  /** The outcomes of finished child runs, keyed by the index of the waiting step. */
  readonly childEnds = new Map<number, StepOutcome & { readonly at: number }>();
  readonly #store: JobStore;
  readonly #indexes: Map<string, number>;
  readonly #unsaved = new Set<number>();
  #revision: number;
  #sequence: number;
  #resultBytes = 0;

  constructor(store: JobStore, run: WorkflowRunRef, record: RunRecord) {
    this.run = run;
    this.record = record;
    this.steps = [...record.steps];
    this.signals = record.signals;
    this.#store = store;
    this.#revision = record.revision;
    this.#indexes = new Map(this.steps.map(({ name }, index) => [name, index]));
    this.#sequence = Math.max(0, ...this.steps.map(({ sequence = 0 }) => sequence));
    for (const [index, { name, kind, after, child, result = "" }] of this.steps.entries()) {
      this.#resultBytes += Buffer.byteLength(result);
      if (record.retrySteps?.includes(name) !== true) continue;
      const state = child === undefined ? "running" : "waiting";
      const fresh = { state, failures: 0, startedAt: store.clock.now() } as const;
      this.put(index, { name, kind, after, ...(child && { child }), ...fresh });
    }
  }

  get hasUnsaved(): boolean {
    return this.#unsaved.size > 0;
  }

  at(index: number): StepRecord {
    return must(this.steps[index]);
  }

  indexOf(name: string): number | undefined {
    return this.#indexes.get(name);
  }

  put(index: number, step: StepRecord): void {
    const before = this.steps[index]?.result ?? "";
    this.#resultBytes += Buffer.byteLength(step.result ?? "") - Buffer.byteLength(before);
    this.steps[index] = step;
    this.#indexes.set(step.name, index);
    this.#unsaved.add(index);
  }

  /**
   * Records a step's outcome. Throws PermanentError if the result does not fit into the history.
   */
  end(index: number, end: StepOutcome, now: number): void {
    const step = { ...this.at(index) };
    // Remove the error of an earlier attempt.
    delete step.error;
    delete step.stack;
    if (this.#resultBytes + Buffer.byteLength(end.result ?? "") > runHistoryLimits.bytes) {
      const limit = `${runHistoryLimits.bytes} bytes in total`;
      throw new PermanentError(`The step results of a run must have at most ${limit}`);
    }
    const state = end.error === undefined ? "done" : "failed";
    this.put(index, { ...step, ...end, state, finishedAt: now, sequence: ++this.#sequence });
  }

  async save(): Promise<void> {
    await this.write(this.#store.data());
    this.committed();
  }

  /**
   * Writes the changed steps and `fields` to the run's document. In a transaction, call committed()
   * afterwards.
   */
  write(source: Source, fields: Fields = {}): Awaitable<void> {
    const $set: Record<string, unknown> = { ...fields, revision: this.#revision + 1 };
    for (const index of this.#unsaved) $set[`steps.${index}`] = this.at(index);
    const hasEnded = [...this.#unsaved].some((index) => this.at(index).sequence !== undefined);
    if (hasEnded || fields.state !== undefined) $set["claims"] = 0;
    if (this.record.retrySteps !== undefined) $set["retrySteps"] ??= [];
    const { createdAt } = this.record;
    const unchanged = { _id: this.run.id, revision: this.#revision, createdAt };
    const runs = source.bucket<AnyDocument>(workflowStorageName(this.run));
    return chainAwaitable(runs.updateOne(unchanged, { $set }), ({ matched }) => {
      if (matched === 0) throw this.#taken();
    });
  }

  committed(): void {
    this.#revision++;
    this.#unsaved.clear();
  }

  /** Reads new signals, and which children have ended. */
  async refresh(source: Source = this.#store.data()): Promise<void> {
    const runs = source.bucket<RunRecord>(workflowStorageName(this.run));
    const projection = { revision: 1, signals: 1 } as const;
    const stored = await runs.findOne({ _id: this.run.id }, { projection });
    if (stored?.revision !== this.#revision) throw this.#taken();
    this.signals = stored.signals;
    const waiting = new Map<string, Map<string, number>>();
    for (const [index, { state, child }] of this.steps.entries()) {
      if (state !== "waiting" || child === undefined) continue;
      const ids = waiting.get(child.workflow) ?? new Map<string, number>();
      waiting.set(child.workflow, ids.set(child.id, index));
    }
    for (const [workflow, ids] of waiting) await this.#readChildren(source, workflow, ids);
  }

  async #readChildren(source: Source, workflow: string, ids: Map<string, number>): Promise<void> {
    const projection = { state: 1, result: 1, error: 1, finishedAt: 1 } as const;
    const runs = source.bucket<RunRecord>(workflowStorageName({ workflow }));
    const found = await runs.find({ _id: { $in: [...ids.keys()] } }, { projection }).toArray();
    const byId = new Map(found.map((child) => [child._id, child]));
    for (const [id, index] of ids) {
      const child = byId.get(id);
      if (child !== undefined && isRunUnfinished(child)) this.childEnds.delete(index);
      else this.childEnds.set(index, { ...childEnd(child), at: child?.finishedAt ?? 0 });
    }
  }

  #taken(): RunOwnershipLostError {
    return new RunOwnershipLostError(
      `${formatRunLabel(this.run)} was cancelled, or another worker has it`,
    );
  }
}

function childEnd(child: RunRecord | undefined): StepOutcome {
  if (child === undefined) return { error: "The history of the child run has expired" };
  if (child.state !== "completed") return { error: child.error ?? "The child run was cancelled" };
  return child.result === undefined ? {} : { result: child.result };
}
