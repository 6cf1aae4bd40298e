/**
 * Exposes a subquery as a source. Its rows become points, its columns become fields, and its GROUP
 * BY dimensions become tags.
 */
import type { Column } from "../../../models/series/columns/column.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import {
  HOUR_NS_BIGINT,
  windowStartHourFromNs,
} from "../../../models/series/catalog/series-time.ts";
import { functionTraitsOf } from "../../functions/function-traits.ts";
import type { CellValue } from "../../result.ts";
import type { SourceColumns } from "../plan/expand.ts";
import { higherPrecedenceType } from "../compile/types.ts";
import { selectedColumnName } from "../compile/column-names.ts";
import type { RowSourceSeries, RowSource } from "../plan/row-source.ts";
import { selectedInputColumns, tieBreakColumnIndexes } from "../plan/collect-input-columns.ts";
import type { RandomAccessList } from "../plan/list.ts";
import { mapList } from "../plan/list.ts";
import type { PausableWork } from "../plan/pacer.ts";
import type { SelectPlan } from "../plan/plan.ts";
import type { SelectExecution } from "./run-select.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import type { ColumnType } from "../../column-type.ts";

export class SubqueryRowSource implements RowSource {
  readonly columns: SourceColumns;
  readonly columnNames: readonly string[];
  readonly #run: SelectExecution;

  constructor(run: SelectExecution) {
    const { plan } = run;
    const fields = new Map<string, ColumnType>();
    for (const [i, field] of plan.fields.entries()) {
      const type = plan.types[i + 1] ?? "unknown";
      const name = selectedColumnName(field);
      if (type !== "unknown")
        fields.set(name, higherPrecedenceType(type, fields.get(name) ?? "unknown"));
    }
    this.columns = { fields, tags: new Set(plan.dimensions) };
    this.columnNames = plan.fields.map(selectedColumnName);
    this.#run = run;
  }

  *planGroups(): PausableWork<RandomAccessList<RowSourceSeries>> {
    const run = this.#run;
    const { compiled, calls, types } = run.plan;
    const tieColumns = compiled.isRaw ? tieColumnsOf(run.plan) : undefined;
    const hasOnlySelectors =
      calls.length > 0 && calls.every((call) => functionTraitsOf(call).kind === "selector");
    const isUnordered = hasOnlySelectors && compiled.interval === undefined;
    return mapList(yield* run.planGroups(), (group) => ({
      name: group.name,
      tags: group.tags,
      isUnordered,
      tieColumns,
      async *batches(bounds) {
        for await (const rows of run.rows(group, bounds))
          yield* rowsToPointBatches(rows, types, bounds);
      },
    }));
  }
}

/** Returns the subquery's tie-breaking columns, under the names that the outer query sees. */
function tieColumnsOf(plan: SelectPlan): string[] {
  const slots = selectedInputColumns(plan);
  return tieBreakColumnIndexes(plan, slots).flatMap((slot) => {
    const name = slots[slot]?.name;
    const field = plan.fields.find(({ expression }) => {
      return expression.kind === "reference" && expression.name === name;
    });
    return field === undefined ? [] : [selectedColumnName(field)];
  });
}

/** The length of the windows into which rows are batched, so that time offsets fit in a double. */
const WINDOW_HOURS = 168;

/** Converts rows in result order to one batch per window. Times ascend within each batch. */
export function* rowsToPointBatches(
  rows: readonly (readonly CellValue[])[],
  types: readonly ColumnType[],
  bounds: ScanTimeBounds,
): Iterable<PointBatch> {
  let from = 0;
  while (from < rows.length) {
    const startHour = windowOfRow(rows[from]);
    let to = from + 1;
    while (to < rows.length && windowOfRow(rows[to]) === startHour) to++;
    const part = rows.slice(from, to).filter((row) => {
      const time = timeOf(row);
      return time >= bounds.from && time <= bounds.to;
    });
    if (!bounds.isAscending) part.reverse();
    if (part.length > 0) yield new RowBatch(part, types, startHour);
    from = to;
  }
}

function timeOf(row: readonly CellValue[] | undefined): bigint {
  const time = row?.[0];
  return typeof time === "bigint" ? time : 0n;
}

function windowOfRow(row: readonly CellValue[] | undefined): number {
  return windowStartHourFromNs(timeOf(row), WINDOW_HOURS);
}

class RowBatch implements PointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly #rows: readonly (readonly CellValue[])[];
  readonly #types: readonly ColumnType[];
  readonly #offsets: Float64Array;

  constructor(
    rows: readonly (readonly CellValue[])[],
    types: readonly ColumnType[],
    startHour: number,
  ) {
    const start = BigInt(startHour) * HOUR_NS_BIGINT;
    this.startHour = startHour;
    this.count = rows.length;
    this.#rows = rows;
    this.#types = types;
    this.#offsets = Float64Array.from(rows, (row) => Number(timeOf(row) - start));
    this.firstOffset = this.#offsets[0] ?? 0;
    this.lastOffset = this.#offsets[rows.length - 1] ?? 0;
  }

  offsets(): Float64Array {
    return this.#offsets;
  }

  column(field: number): Column | undefined {
    const values = this.#rows.map((row) => row[field + 1] ?? null);
    return columnOf(values, this.#types[field + 1] ?? "unknown");
  }

  summary(): undefined {
    return undefined;
  }
}

function columnOf(values: readonly CellValue[], type: ColumnType): Column | undefined {
  const present = Uint8Array.from(values, (value) => (value === null ? 0 : 1));
  switch (type) {
    case "float":
      return { type: fieldTypeCodes.float, values: Float64Array.from(values, Number), present };
    case "integer": {
      const isWide = values.some((value) => typeof value === "bigint");
      const numbers = isWide
        ? BigInt64Array.from(values, (value) => BigInt(value ?? 0))
        : Float64Array.from(values, Number);
      return { type: fieldTypeCodes.integer, values: numbers, present };
    }
    case "unsigned": {
      const numbers = values.some((value) => typeof value === "bigint")
        ? BigUint64Array.from(values, (value) => BigInt(value ?? 0))
        : Float64Array.from(values, Number);
      return { type: fieldTypeCodes.unsigned, values: numbers, present };
    }
    case "string":
    case "tag":
      return {
        type: fieldTypeCodes.string,
        values: values.map((value) => (typeof value === "string" ? value : "")),
        present,
      };
    case "boolean":
      return {
        type: fieldTypeCodes.boolean,
        values: Uint8Array.from(values, (value) => (value === true ? 1 : 0)),
        present,
      };
    default:
      return undefined;
  }
}
