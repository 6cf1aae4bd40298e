/**
 * Builds result rows by evaluating each column's expression over a point (for plain columns) and
 * the results of calls. As in InfluxDB 1.x, fill() also applies to plain columns that a point
 * lacks, with either a number or the previous value.
 */
import type { Call, Expression, Fill, Reference } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import type { CellValue } from "../../result.ts";
import { compileExpression } from "../plan/evaluate.ts";
import type { CompiledExpression } from "../plan/evaluate.ts";
import type { SelectPlan, InputColumn } from "../plan/plan.ts";
import { functionCallKey } from "../plan/plan.ts";
import { plainColumnFillValue } from "./function-result-series.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import { inferExpressionType } from "../compile/types.ts";

/** The inputs of the current row. One object is reused for all rows of a group. */
export interface RowBuilderInputs {
  points: QueryPointBatch | undefined;
  row: number;
  /** The result of each call, in the order of the plan's calls. */
  values: CellValue[];
  /** The last value of each input column, for fill(previous). */
  before: CellValue[];
}

export function createRowBuilderInputs(): RowBuilderInputs {
  return { points: undefined, row: 0, values: [], before: [] };
}

export class RowBuilder {
  readonly #columns: readonly CompiledExpression<RowBuilderInputs>[];

  constructor(plan: SelectPlan, slots: readonly InputColumn[]) {
    const callIndexes = new Map(
      plan.calls.map((call, callIndex) => [functionCallKey(call), callIndex]),
    );
    const resolve = (leaf: Reference | Call): CompiledExpression<RowBuilderInputs> => {
      const type = inferExpressionType(leaf, plan.typeOfReference);
      if (leaf.kind === "reference") {
        const slot = inputColumnIndex(slots, leaf.name, type);
        return { type, evaluate: plainColumn(slot, type, plan.compiled.statement.fill) };
      }
      const callIndex = callIndexes.get(functionCallKey(leaf)) ?? -1;
      return { type, evaluate: ({ values }) => values[callIndex] ?? null };
    };
    this.#columns = plan.fields.map(({ expression }: { expression: Expression }) =>
      compileExpression(expression, resolve),
    );
  }

  build(time: bigint, state: RowBuilderInputs): CellValue[] {
    const columns = this.#columns;
    const row = new Array<CellValue>(columns.length + 1);
    row[0] = time;
    for (let at = 0; at < columns.length; at++) {
      row[at + 1] = finite((columns[at] as CompiledExpression<RowBuilderInputs>).evaluate(state));
    }
    return row;
  }
}

function plainColumn(
  slot: number,
  type: ColumnType,
  fill: Fill | undefined,
): (state: RowBuilderInputs) => CellValue {
  switch (fill?.mode) {
    case "number": {
      const constant = plainColumnFillValue(fill.value, type);
      return ({ points, row }) => points?.value(slot, row) ?? constant;
    }
    case "previous":
      return ({ points, row, before }) =>
        (before[slot] = points?.value(slot, row) ?? before[slot] ?? null);
    default:
      return ({ points, row }) => points?.value(slot, row) ?? null;
  }
}

function finite(value: CellValue): CellValue {
  return typeof value === "number" && !Number.isFinite(value) ? null : value;
}

export function inputColumnIndex(
  slots: readonly InputColumn[],
  name: string,
  type: InputColumn["type"],
): number {
  return slots.findIndex((slot) => slot.name === name && slot.type === type);
}
