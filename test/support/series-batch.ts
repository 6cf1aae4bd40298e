/** Converts readable test points to write batches, and scan results back to points. */
import type { Column } from "../../src/models/series/columns/column.ts";
import { fieldTypeCodes } from "../../src/models/series/columns/field-type.ts";
import type { FieldType } from "../../src/models/series/columns/field-type.ts";
import type { PointBatch } from "../../src/models/series/columns/series-scan.ts";
import { windowOffsetToEpochNs } from "../../src/models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../src/models/series/lines/write-batch.ts";

/** A field value. A number is stored as a float, and a bigint as an integer. */
export type TestValue = number | bigint | string | boolean;

export interface TestPoint {
  readonly seriesId: number;
  /** The measurement id, which defaults to the series id. */
  readonly measurementId?: number;
  readonly time: bigint;
  /** The field values, keyed by field id. */
  readonly fields: Readonly<Record<number, TestValue>>;
}

const SECOND = 1_000_000_000n;

export function seriesBatch(
  points: readonly TestPoint[],
  policy: { readonly policyId?: number; readonly windowHours?: number } = {},
): WriteBatch {
  const fields = points.map((point) => Object.entries(point.fields));
  const all = fields.flat();
  const texts: string[] = [];
  const bigs = new Map<number, bigint>();
  const fieldStart = new Uint32Array(points.length + 1);
  for (const [row, of] of fields.entries()) {
    fieldStart[row + 1] = (fieldStart[row] as number) + of.length;
  }
  const values = all.map(([, value], at) => {
    if (typeof value === "string") return texts.push(value) - 1;
    if (typeof value === "bigint" && !Number.isSafeInteger(Number(value))) {
      bigs.set(at, value);
      return Number.NaN;
    }
    return Number(value);
  });
  return {
    policyId: policy.policyId ?? 1,
    windowHours: policy.windowHours ?? 168,
    rows: points.length,
    measurementIds: Uint32Array.from(points, (each) => each.measurementId ?? each.seriesId),
    seriesIds: Uint32Array.from(points, ({ seriesId }) => seriesId),
    seconds: Float64Array.from(points, ({ time }) => Number((time - nanosOf(time)) / SECOND)),
    nanos: Float64Array.from(points, ({ time }) => Number(nanosOf(time))),
    fieldStart,
    fieldIds: Uint16Array.from(all, ([id]) => Number(id)),
    fieldTypes: Uint8Array.from(all, ([, value]) => typeOfValue(value)),
    values: Float64Array.from(values),
    texts,
    bigs,
  };
}

export function typeOfValue(value: TestValue): FieldType {
  if (typeof value === "string") return fieldTypeCodes.string;
  if (typeof value === "boolean") return fieldTypeCodes.boolean;
  return typeof value === "bigint" ? fieldTypeCodes.integer : fieldTypeCodes.float;
}

/** Returns the points of the given batches, in order. */
export function pointsOf(
  batches: Iterable<PointBatch>,
  fieldIds: readonly number[],
): { readonly time: bigint; readonly fields: Record<number, TestValue> }[] {
  return Array.from(batches).flatMap((batch) => {
    const columns = fieldIds.map((_id, place) => batch.column(place));
    return Array.from(batch.offsets(), (offset, row) => {
      const fields: Record<number, TestValue> = {};
      for (const [place, column] of columns.entries()) {
        const value = valueAt(column, row);
        if (value !== undefined) fields[fieldIds[place] as number] = value;
      }
      return { time: windowOffsetToEpochNs(batch.startHour, offset), fields };
    });
  });
}

export function valueAt(column: Column | undefined, row: number): TestValue | undefined {
  if (column === undefined || column.present?.[row] === 0) return undefined;
  if (column.type === fieldTypeCodes.string) return column.values[row] as string;
  if (column.type === fieldTypeCodes.boolean) return column.values[row] === 1;
  const value = column.values[row] as number | bigint;
  return column.type === fieldTypeCodes.integer ? BigInt(value) : (value as number);
}

function nanosOf(time: bigint): bigint {
  return ((time % SECOND) + SECOND) % SECOND;
}
