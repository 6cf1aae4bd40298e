/**
 * Buffers one partition of $setWindowFields. The documents go to a `SpillingDocumentBuffer`, which
 * can spill to disk. Only the inputs of the window functions must stay in memory, as one column per
 * input.
 */
import { isCronosError } from "../../base/errors.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { Expression } from "../expression/expression.ts";
import type { ValueOrMissing } from "../expression/scope.ts";
import type { MqlDocument } from "../mql-document.ts";
import {
  tryWithoutYielding,
  shouldYieldToEventLoop,
  computeInSlices,
  workBudgetExceeded,
} from "../pauses.ts";
import { SpillingDocumentBuffer } from "../spill/document-buffer.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";
import { StageMemoryTracker } from "./stage-memory.ts";
import { shouldYieldAfterDocument, variablesOf } from "./stage.ts";
import type { StageContext } from "./stage.ts";
import type { WindowOutputField } from "./window-output-field.ts";

export interface WindowPlan {
  /** The expression for the first sortBy field. */
  readonly sortValue: Expression | undefined;
  readonly outputs: readonly WindowOutputField[];
  /** Returns the document with the output fields set. `values` is in the order of `outputs`. */
  withValues(document: MqlDocument, values: readonly BsonValue[]): MqlDocument;
  readonly context: StageContext;
}

/** An evaluated input, or its error. The error is thrown only if a window needs the value. */
type Cell = ValueOrMissing | Error;

interface Column {
  readonly evaluate: (document: MqlDocument) => ValueOrMissing;
  readonly cells: Cell[];
}

const STAGE = "$setWindowFields";
/** The memory per document for the flag that marks a tie with the previous document. */
const TIE_BYTES = 12;
/** The estimated memory use of an error, including its stack trace. */
const ERROR_BYTES = 1_024;

export class WindowPartition {
  readonly #plan: WindowPlan;
  readonly #spool: SpillingDocumentBuffer;
  readonly #held: StageMemoryTracker;
  readonly #sortValues: ValueOrMissing[] = [];
  readonly #ties: boolean[] = [];
  /** The input columns of each output. */
  readonly #columns: readonly (readonly Column[])[];

  /** The caller must call close() to release the partition's memory and file. */
  constructor(plan: WindowPlan) {
    const { context, outputs } = plan;
    this.#plan = plan;
    this.#spool = new SpillingDocumentBuffer(STAGE, context.memory);
    this.#held = new StageMemoryTracker(STAGE, context.memory, true);
    const variables = variablesOf(context);
    this.#columns = outputs.map(({ inputs }) => {
      return inputs.map((input) => {
        return { evaluate: (document) => input.evaluate(document, variables), cells: [] };
      });
    });
  }

  *add(document: MqlDocument, isTied: boolean): Pausable<void> {
    const { sortValue, context } = this.#plan;
    let bytes = TIE_BYTES;
    this.#ties.push(isTied);
    if (sortValue !== undefined) {
      const evaluate = (own: MqlDocument): ValueOrMissing =>
        sortValue.evaluate(own, variablesOf(context));
      const first = tryWithoutYielding(evaluate, document);
      const value =
        first === workBudgetExceeded ? yield* computeInSlices(evaluate, document) : first;
      this.#sortValues.push(value);
      bytes += measureValueMemory(value);
    }
    for (const columns of this.#columns) {
      for (const { evaluate, cells } of columns) {
        if (shouldYieldToEventLoop()) yield undefined;
        try {
          const first = tryWithoutYielding(evaluate, document);
          const value =
            first === workBudgetExceeded ? yield* computeInSlices(evaluate, document) : first;
          cells.push(value);
          bytes += measureValueMemory(value);
        } catch (error) {
          if (!isCronosError(error)) throw error;
          cells.push(error);
          bytes += ERROR_BYTES;
        }
      }
    }
    this.#held.add(bytes);
    yield* this.#spool.add(document);
  }

  /** Yields the documents with their new fields. Call it after the last add(). */
  *results(): PausableIterable<MqlDocument> {
    const runs = this.#plan.outputs.map((output, at) => this.#run(output, at)[Symbol.iterator]());
    for (const document of this.#spool.documents()) {
      const values: BsonValue[] = [];
      for (const run of runs) {
        let value: BsonValue | undefined;
        while ((value = run.next().value as BsonValue | undefined) === undefined) yield undefined;
        values.push(value);
      }
      if (shouldYieldToEventLoop()) yield undefined;
      const complete = (own: MqlDocument): MqlDocument => this.#plan.withValues(own, values);
      const result = tryWithoutYielding(complete, document);
      yield result === workBudgetExceeded ? yield* computeInSlices(complete, document) : result;
      if (shouldYieldAfterDocument(document)) yield undefined;
    }
  }

  #run(output: WindowOutputField, at: number): PausableIterable<BsonValue> {
    const sortValues = this.#sortValues;
    const ties = this.#ties;
    const columns = this.#columns[at] as readonly Column[];
    return output.run({
      count: ties.length,
      sortValues,
      isTied: (index) => ties[index] === true,
      windowOf: output.rule(sortValues, ties.length),
      inputAt(index, input = 0) {
        const cell = (columns[input] as Column).cells[index];
        if (cell instanceof Error) throw cell;
        return cell;
      },
    });
  }

  close(): void {
    this.#held.end();
    this.#spool.close();
  }
}
