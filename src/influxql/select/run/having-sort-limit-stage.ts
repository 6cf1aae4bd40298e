/** Applies HAVING, ORDER BY a column, OFFSET and LIMIT to the rows of one series. */
import { sortInSteps } from "../../../base/steps.ts";
import type { Call, Reference } from "../../ast.ts";
import { ScopedMemoryAccount } from "../../memory-account.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { CellValue } from "../../result.ts";
import type { CompiledExpression } from "../plan/evaluate.ts";
import { compileExpression } from "../plan/evaluate.ts";
import type { PausableWork } from "../plan/pacer.ts";
import type { SelectPlan } from "../plan/plan.ts";
import { functionCallKey } from "../plan/plan.ts";
import { QueryError } from "../compile/query-error.ts";

type Row = readonly CellValue[];

/** The estimated memory usage of a buffered row, and of each of its values. */
const ROW_BYTES = 50;
const CELL_BYTES = 20;

export class HavingSortLimitStage {
  readonly #having: ((row: Row) => boolean) | undefined;
  readonly #sort: readonly SortColumn[];
  readonly #limit: number;
  #skip: number;
  #given = 0;
  /** The rows that are buffered for sorting. */
  #kept: Row[] = [];
  readonly #memory: ScopedMemoryAccount;
  readonly #rowBytes: number;

  constructor(plan: SelectPlan, memory: MemoryAccount) {
    this.#memory = new ScopedMemoryAccount(memory);
    this.#rowBytes = ROW_BYTES + plan.columns.length * CELL_BYTES;
    const { statement } = plan.compiled;
    this.#having = compileHaving(plan);
    this.#sort = sortColumns(plan);
    // As in InfluxDB 1.x, a raw query of stored points with OFFSET but no LIMIT returns one row.
    const unlimited = plan.isStored && plan.compiled.isRaw && statement.offset > 0 ? 1 : Infinity;
    this.#limit = statement.limit === 0 ? unlimited : statement.limit;
    this.#skip = statement.offset;
  }

  /** Whether the limit has been reached. */
  get isDone(): boolean {
    return this.#given >= this.#limit;
  }

  /** Filters the next rows and returns those that can be emitted immediately. */
  take(rows: readonly Row[]): readonly Row[] {
    const having = this.#having;
    const fitting = having === undefined ? rows : rows.filter(having);
    if (this.#sort.length > 0) {
      this.#memory.hold(fitting.length * this.#rowBytes);
      for (const row of fitting) this.#kept.push(row);
      return [];
    }
    return this.#cut(fitting);
  }

  /** Whether rows are waiting for finish(). */
  get hasBufferedRows(): boolean {
    return this.#kept.length > 0;
  }

  /** Sorts and returns the buffered rows once the input has ended. */
  *finish(): PausableWork<readonly Row[]> {
    const sorted = yield* sortInSteps(this.#kept, (a, b) => compareRows(a, b, this.#sort));
    this.#kept = [];
    return this.#cut(sorted);
  }

  /** Releases the memory of the rows. */
  end(): void {
    this.#memory.end();
  }

  #cut(rows: readonly Row[]): readonly Row[] {
    if (this.#skip === 0 && this.#given + rows.length <= this.#limit) {
      this.#given += rows.length;
      return rows;
    }
    const cut = rows.slice(this.#skip, this.#skip + this.#limit - this.#given);
    this.#skip = Math.max(0, this.#skip - rows.length);
    this.#given += cut.length;
    return cut;
  }
}

/** Compiles the plan's HAVING clause to a row predicate. Returns undefined if there is none. */
export function compileHaving(plan: SelectPlan): ((row: Row) => boolean) | undefined {
  const { having } = plan.compiled.statement;
  if (having === undefined) return undefined;
  const condition = compileExpression(having, columnOf(plan));
  return (row) => condition.evaluate(row) === true;
}

/** Returns a resolver that maps the names and calls in HAVING to selected columns. */
function columnOf(plan: SelectPlan): (leaf: Reference | Call) => CompiledExpression<Row> {
  return (leaf) => {
    const columnIndex =
      leaf.kind === "reference"
        ? plan.columns.indexOf(leaf.name)
        : plan.fields.findIndex(
            ({ expression }) =>
              expression.kind === "call" && functionCallKey(expression) === functionCallKey(leaf),
          ) + 1;
    if (columnIndex < (leaf.kind === "call" ? 1 : 0)) {
      throw new QueryError(`HAVING needs a selected column, ${leaf.name} is not one`);
    }
    return {
      type: plan.types[columnIndex] ?? "unknown",
      evaluate: (row) => row[columnIndex] ?? null,
    };
  };
}

interface SortColumn {
  readonly place: number;
  readonly sign: 1 | -1;
}

function sortColumns(plan: SelectPlan): SortColumn[] {
  const { orderBy } = plan.compiled.statement;
  return orderBy.flatMap(({ name, isAscending }) => {
    if (name.toLowerCase() === "time" && orderBy.length === 1) return [];
    if (plan.dimensions.includes(name)) return [];
    const columnIndex = name.toLowerCase() === "time" ? 0 : plan.columns.indexOf(name);
    if (columnIndex === -1)
      throw new QueryError(`ORDER BY needs a selected column, ${name} is not one`);
    return [{ place: columnIndex, sign: isAscending ? 1 : -1 }];
  });
}

/** Nulls come last whatever the direction. */
function compareRows(a: Row, b: Row, columns: readonly SortColumn[]): number {
  for (const { place, sign } of columns) {
    const one = a[place] ?? null;
    const two = b[place] ?? null;
    if (one === null || two === null) {
      if (one !== two) return one === null ? 1 : -1;
    } else if (one < two) return -sign;
    else if (one > two) return sign;
  }
  return 0;
}
