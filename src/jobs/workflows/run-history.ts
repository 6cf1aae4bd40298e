/** A worker's copy of a run's steps, with the changes that it has not stored yet. */
import { must } from "../../base/assert.ts";
import type { ClaimedRun, StepChange } from "../../models/events/run-data/run-requests.ts";
import type { StepRow } from "../../models/events/run-data/run-types.ts";

/** An estimate of the memory of a step without its result. */
const STEP_BYTES = 400;
/** A request stays below the size limit of a gRPC message. */
const requestMax = { steps: 1000, characters: 512 * 1024 };

/** A step has a `sequence` only once its end is stored. */
export type KnownStep = Omit<StepRow, "index">;

/** Whether an attempt of a step with an undo function has begun, and its outcome is unknown. */
export function hasBegunWithUndo({ state, hasUndo }: KnownStep): boolean {
  return state === "running" && hasUndo === true;
}

export class RunHistory {
  readonly steps = new Map<string, KnownStep>();
  /** The names of the steps that have not ended. */
  readonly open = new Set<string>();
  readonly epoch: number;
  readonly generation: number;
  /** The revision of the run when this copy was last complete. */
  revision = 0;
  /** Whether the server knows of a step with an undo function. */
  hasUndo = false;
  onEnded: (step: KnownStep) => void = () => {};
  readonly #unsaved: StepChange[] = [];
  /** How many of the unsaved changes are being sent. */
  #sending = 0;
  #sequence = 0;
  #resultBytes = 0;

  constructor({ epoch, generation }: ClaimedRun) {
    this.epoch = epoch;
    this.generation = generation;
  }

  get bytes(): number {
    return this.#resultBytes + this.steps.size * STEP_BYTES;
  }

  get unsavedCount(): number {
    return this.#unsaved.length;
  }

  get(name: string): KnownStep {
    return must(this.steps.get(name));
  }

  /** Adds steps as the server has them. */
  load(steps: readonly KnownStep[]): void {
    for (const step of steps) {
      this.steps.set(step.name, step);
      if (step.hasUndo === true) this.hasUndo = true;
      if (step.sequence === undefined) {
        this.open.add(step.name);
        continue;
      }
      this.open.delete(step.name);
      this.#sequence = Math.max(this.#sequence, step.sequence);
      this.#resultBytes += step.result?.length ?? 0;
      this.onEnded(step);
    }
  }

  /** Changes a step, and queues the change for the next save. */
  change(change: StepChange): void {
    const { startedAt } = this.#apply(change);
    const last = this.#unsaved.length > this.#sending ? this.#unsaved.at(-1) : undefined;
    if (last?.name === change.name && last.state === "running") this.#unsaved.pop();
    this.#unsaved.push({ ...change, startedAt });
  }

  /** Returns the first unsaved changes. Call saved() once they are stored. */
  takeUnsaved(): StepChange[] {
    let characters = 0;
    this.#sending = 0;
    for (const { result = "", failure } of this.#unsaved) {
      characters += result.length + (failure === undefined ? 0 : JSON.stringify(failure).length);
      if (++this.#sending === requestMax.steps || characters > requestMax.characters) break;
    }
    return this.#unsaved.slice(0, this.#sending);
  }

  /** Records that the changes of takeUnsaved() are stored, and after them `more`. */
  saved(more: readonly StepChange[] = []): void {
    const changes = [...this.#unsaved.splice(0, this.#sending), ...more];
    this.#sending = 0;
    for (const change of more) this.#apply(change);
    for (const { name, state, hasUndo = false } of changes) {
      this.hasUndo ||= hasUndo;
      if (state !== "done" && state !== "failed") continue;
      this.load([{ ...this.get(name), sequence: this.#sequence + 1 }]);
    }
  }

  #apply(change: StepChange): KnownStep {
    const { name, kind, state, until, signals, result, failure, hasUndo, start, isPostponed } =
      change;
    const before = this.steps.get(name);
    const isCounted = failure !== undefined && isPostponed !== true;
    const step = {
      name,
      kind,
      state,
      until,
      signals,
      result,
      failure,
      hasUndo,
      sequence: undefined,
      startedAt: must(before?.startedAt ?? change.startedAt),
      failures: (before?.failures ?? 0) + Number(isCounted),
      child: before?.child ?? (start && { topic: start.topic, id: start.id }),
      round: before?.round,
      firstSequence: before?.firstSequence,
      undoneResult: before?.undoneResult,
    };
    this.steps.set(step.name, step);
    this.open.add(step.name);
    return step;
  }
}
