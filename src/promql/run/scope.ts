/**
 * What an operator works with: its steps, its operands, memory and pauses.
 *
 * An operator pushes series into a sink, one at a time and each for all steps. A scalar is a single
 * series without labels. Each operator has its own scope, which accounts for memory before it is
 * allocated and releases it when the operator ends.
 */
import { CronosError } from "../../base/errors.ts";
import { sortInSteps } from "../../base/steps.ts";
import type { Expression } from "../ast.ts";
import { labelsBytes } from "../labels.ts";
import type { Labels } from "../labels.ts";
import type { SampleSource } from "../sample-source.ts";
import type { Annotations } from "./annotations.ts";

/** The work between two calls of pace(), in samples. */
export const SLICE_WORK = 8192;
/** The fixed work of handling a series in one operator, in samples. */
export const SERIES_WORK = 32;
/** The approximate heap size of a typed array without its elements. */
const ARRAY_BYTES = 200;
const STEPS_MAX = 5_000_000;

export interface QueryResources {
  readonly source: SampleSource;
  /** `hold` throws if the query would exceed its memory limit. */
  readonly memory: { hold(bytes: number): void; release(bytes: number): void };
  /** Counts work in samples, and may request a pause. Throws if the query must stop. */
  pace(work: number): Promise<void> | undefined;
  /** How far an instant selector looks back. The default is five minutes. */
  readonly lookbackMs?: number | undefined;
}

/** Unix milliseconds. A step of 0 is an instant query. */
export interface QueryRange {
  readonly start: number;
  readonly end: number;
  readonly stepMs: number;
}

/** The times at which an expression is evaluated. */
export interface Grid {
  readonly start: number;
  readonly stepMs: number;
  readonly count: number;
}

export interface StepSeries {
  readonly labels: Labels;
  /** The value at a step without a sample is arbitrary. */
  readonly values: Float64Array;
  /** Contains 1 for each step that has a sample. NaN cannot mark a gap, because it is a value. */
  readonly present: Uint8Array;
}

/** A sink may overwrite the arrays of a series, but must copy them to keep them. */
export type Sink = (series: StepSeries) => Promise<void> | undefined;

/** A computation that yields the work that it has done since it last yielded. */
export type Work<T> = Generator<number, T, undefined>;

/** Handles the indexes from `from` up to, but not including, `to`. */
type SliceVisitor = (from: number, to: number) => unknown;

interface Query {
  readonly resources: QueryResources;
  readonly range: QueryRange;
  readonly annotations: Annotations;
  evaluateNode(node: Expression, scope: Scope, sink: Sink): Promise<void>;
}

export function createGrid({ start, end, stepMs }: QueryRange): Grid {
  const count = stepMs === 0 ? 1 : Math.floor((end - start) / stepMs) + 1;
  if (count <= STEPS_MAX) return { start, stepMs, count };
  const message = `Cannot evaluate ${count} steps of ${stepMs} ms: expected at most ${STEPS_MAX}`;
  throw new CronosError("TOO_LARGE", message, { details: { count, stepMs } });
}

/** An error that depends on the data, such as an ambiguous match. */
export function evaluationError({ position }: Expression, reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Cannot evaluate PromQL at ${position}: ${reason}`, {
    details: { position },
  });
}

export class Scope {
  readonly query: Query;
  readonly grid: Grid;
  #heldBytes = 0;

  constructor(query: Query, grid: Grid) {
    this.query = query;
    this.grid = grid;
  }

  async nested(grid: Grid, action: (scope: Scope) => Promise<void>): Promise<void> {
    const scope = new Scope(this.query, grid);
    try {
      await action(scope);
    } finally {
      scope.close();
    }
  }

  /** Evaluates an operand. A label set may arrive in several fragments; see fragments.ts. */
  stream(node: Expression, sink: Sink): Promise<void> {
    return this.nested(this.grid, (scope) => this.query.evaluateNode(node, scope, sink));
  }

  /** Returns the value of a scalar operand at each step. */
  async scalar(node: Expression): Promise<Float64Array> {
    const values = this.floats();
    await this.stream(node, async (series) => {
      await this.copy(series.values, values);
    });
    return values;
  }

  hold(bytes: number): void {
    this.query.resources.memory.hold(bytes);
    this.#heldBytes += bytes;
  }

  holdLabels(labels: Labels): void {
    this.hold(labelsBytes(labels));
  }

  floats(length = this.grid.count): Float64Array {
    this.hold(ARRAY_BYTES + 8 * length);
    return new Float64Array(length);
  }

  integers(length = this.grid.count): Int32Array {
    this.hold(ARRAY_BYTES + 4 * length);
    return new Int32Array(length);
  }

  flags(): Uint8Array {
    this.hold(ARRAY_BYTES + this.grid.count);
    return new Uint8Array(this.grid.count);
  }

  /** Allocates a series without samples. */
  series(labels: Labels = []): StepSeries {
    this.holdLabels(labels);
    return { labels, values: this.floats(), present: this.flags() };
  }

  /** Returns `buffer` if it is long enough, and otherwise replaces it with an empty one. */
  atLeast(buffer: Float64Array, length: number): Float64Array {
    if (buffer.length >= length) return buffer;
    this.free(buffer);
    return this.floats(Math.max(length, Math.ceil(buffer.length * 1.5)));
  }

  /** Releases an array of this scope before the operator ends. */
  free(array: ArrayBufferView): void {
    this.#release(ARRAY_BYTES + array.byteLength);
  }

  close(): void {
    this.#release(this.#heldBytes);
  }

  #release(bytes: number): void {
    this.#heldBytes -= bytes;
    this.query.resources.memory.release(bytes);
  }

  /** Copies a borrowed series. */
  async retain({ labels, values, present }: StepSeries): Promise<StepSeries> {
    const series = this.series(labels);
    await this.copy(values, series.values);
    await this.copy(present, series.present);
    return series;
  }

  async copy<T extends Float64Array | Int32Array | Uint8Array>(source: T, target: T): Promise<T> {
    await this.forSlices(source.length, (from, to) => {
      target.set(to - from === source.length ? source : source.subarray(from, to), from);
    });
    return target;
  }

  pace(work: number): Promise<void> | undefined {
    return this.query.resources.pace(work);
  }

  /** Visits all steps in slices. `cost` is the work per step. */
  forSteps(visit: SliceVisitor, cost = 1): Promise<void> | undefined {
    return this.forSlices(this.grid.count, visit, cost);
  }

  forSlices(length: number, visit: SliceVisitor, cost = 1): Promise<void> | undefined {
    if (length * cost > SLICE_WORK) return this.perform(visitSlices(length, visit, cost));
    visit(0, length);
    return this.pace(SERIES_WORK + length * cost);
  }

  async perform<T>(work: Generator<number | undefined, T, undefined>): Promise<T> {
    for (;;) {
      const step = work.next();
      if (step.done === true) return step.value;
      const pause = this.pace(step.value ?? SLICE_WORK);
      if (pause !== undefined) await pause;
    }
  }

  sort<T>(items: T[], compare: (a: T, b: T) => number): Promise<T[]> {
    return this.perform(sortInSteps(items, compare));
  }
}

function* visitSlices(length: number, visit: SliceVisitor, cost: number): Work<void> {
  const size = Math.ceil(SLICE_WORK / cost);
  for (let from = 0; from < length; from += size) {
    const to = Math.min(length, from + size);
    visit(from, to);
    yield (to - from) * cost;
  }
}
