/** Casts columns to other types, and combines the type variants of a field into one column. */
import type { Column } from "../../../models/series/columns/column.ts";
import { convertColumn } from "../../../models/series/columns/convert-column.ts";
import { fieldTypeCodes, fieldTypeName } from "../../../models/series/columns/field-type.ts";
import type { FieldType } from "../../../models/series/columns/field-type.ts";
import { MutableColumn } from "../../../models/series/columns/mutable-column.ts";
import type { ColumnSummary, PointBatch } from "../../../models/series/columns/series-scan.ts";
import type { ColumnType } from "../../column-type.ts";
import { toIntegerInRange, truncateToInt } from "../../functions/int64.ts";
import { isIntegerType } from "../../column-type.ts";

/** A field that is stored as several variants with different types. */
export interface MixedTypeColumn {
  /** The type that the query requests. */
  readonly type: ColumnType;
  /** The field's explicitly set type, to which all values are converted before the cast. */
  readonly setType: FieldType | undefined;
  /** The column index and type of each variant. If a point has several variants, the first wins. */
  readonly forms: readonly { readonly place: number; readonly type: FieldType }[];
}

/** Casts a column to `type`. Returns undefined if none of its values can be cast. */
export function castColumn(column: Column, type: ColumnType): Column | undefined {
  const own = fieldTypeName(column.type);
  if (own === type || type === "unknown") return column;
  if (column.type === fieldTypeCodes.string) return type === "tag" ? column : undefined;
  if (column.type === fieldTypeCodes.boolean) return undefined;
  const { values, present } = column;
  if (type === "float") {
    const floats = values instanceof Float64Array ? values : Float64Array.from(values, Number);
    return { type: fieldTypeCodes.float, values: floats, present };
  }
  if (column.type === fieldTypeCodes.float && type === "integer") {
    return { type: fieldTypeCodes.integer, values: truncated(column.values), present };
  }
  return isIntegerType(type) ? castToIntegerColumn(column, type) : undefined;
}

/** Casts a column to an integer type, omitting values that are out of range. */
function castToIntegerColumn(
  { values, present }: Column,
  type: "integer" | "unsigned",
): Column | undefined {
  const column = new MutableColumn(fieldTypeCodes[type], values.length);
  for (let row = 0; row < values.length; row++) {
    const value =
      present?.[row] === 0 ? undefined : toIntegerInRange(values[row] as number | bigint, type);
    if (typeof value === "bigint") column.setBig(row, value);
    else if (value !== undefined) column.setNumber(row, value);
  }
  return column.finish();
}

function truncated(values: Float64Array): Float64Array | BigInt64Array {
  const whole = values.map(Math.trunc);
  if (whole.every(Number.isSafeInteger)) return whole;
  return BigInt64Array.from(values, (value) => BigInt(truncateToInt(value)));
}

/** Returns whether a cast from `own` to `type` leaves all values unchanged. */
export function castPreservesValues(own: ColumnType, type: ColumnType): boolean {
  return own === type || type === "unknown" || (isIntegerType(own) && type === "float");
}

/** Combines a field's variants into one column, or returns undefined if no value can be cast. */
export function mergeMixedTypeColumns(
  batch: PointBatch,
  mixed: MixedTypeColumn,
): Column | undefined {
  const forms = mixed.forms.flatMap(({ place }) => {
    const own = batch.column(place);
    return own === undefined ? [] : [{ own, shown: columnAs(own, mixed) }];
  });
  const type = forms.find(({ shown }) => shown !== undefined)?.shown?.type;
  if (type === undefined || forms.length === 1) return forms[0]?.shown;
  const joined = new MutableColumn(type, batch.count);
  for (let row = 0; row < batch.count; row++) {
    // The most recently written value wins, even if it cannot be cast to this type.
    const shown = forms.find(({ own }) => own.present?.[row] !== 0)?.shown;
    if (shown !== undefined && shown.present?.[row] !== 0) joined.copy(row, shown, row);
  }
  return joined.finish();
}

/**
 * Converts the values of one of a field's stored types. A cast to the type in which it was written
 * returns the original values.
 */
function columnAs(own: Column, { type, setType }: MixedTypeColumn): Column | undefined {
  if (setType === undefined || fieldTypeName(own.type) === type) return castColumn(own, type);
  const converted = convertColumn(own, setType);
  return converted && castColumn(converted, type);
}

/** Works like PointBatch.summary() for the combined variants of a field. */
export function mergeMixedTypeSummaries(
  batch: PointBatch,
  { forms, type, setType }: MixedTypeColumn,
): ColumnSummary | "absent" | undefined {
  const there = forms.filter(({ place }) => batch.summary(place) !== "absent");
  const [only] = there;
  if (only === undefined) return "absent";
  const own = fieldTypeName(only.type);
  const isKept = setType === undefined || castPreservesValues(own, fieldTypeName(setType));
  const isWhole = there.length === 1 && isKept && castPreservesValues(own, type);
  return isWhole ? batch.summary(only.place) : undefined;
}
