/** Turns rows into points: chooses the types of tags and fields, and writes their values. */
import { INT64_MAX } from "../../base/bigints.ts";
import { CronosError } from "../../base/errors.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { BsonDate, Decimal128, Double, isNumeric, ObjectId } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { NanosecondDate } from "./cell-dates.ts";
import { fitsFloat } from "./cell-numbers.ts";
import type { CellConversionListener } from "./conversions.ts";
import {
  escapeLineProtocolKey,
  quoteStringField,
  stringifyKeepingNegativeZero,
} from "./line-protocol.ts";
import { isIntegerValue, timesOfRow } from "./row-times.ts";
import type { TimeColumns } from "./row-times.ts";
import type { FieldKind } from "./series-schema.ts";
import type { PointField } from "./line-points.ts";

export type PointColumnType = "tag" | FieldKind;

const numberTypes: readonly string[] = ["float", "integer", "unsigned"];

export interface RowToPointMapping {
  readonly times: TimeColumns;
  readonly types: ReadonlyMap<string, PointColumnType>;
  /** The lines whose local time occurs twice, and means the later time. */
  readonly laterLines?: ReadonlySet<number>;
  /** Whether a local time that occurs twice means the later time. See mappingForLine(). */
  readonly prefersLater?: boolean;
}

export function mappingForLine(layout: RowToPointMapping, line: number): RowToPointMapping {
  return layout.laterLines?.has(line) === true ? { ...layout, prefersLater: true } : layout;
}

export interface Point {
  readonly tags: readonly (readonly [string, string])[];
  readonly fields: readonly PointField[];
  readonly time: bigint;
  /** Whether the row's local time occurs twice. */
  readonly isRepeated: boolean;
  /** The point in line protocol, without the measurement. */
  readonly text: string;
}

/**
 * Returns a column type that can hold both `value` and values of type `known`. Text becomes a tag.
 */
export function widenColumnType(
  known: PointColumnType | undefined,
  value: BsonValue,
): PointColumnType {
  const whole = typeof value === "bigint" && value > INT64_MAX ? "unsigned" : "integer";
  const number = isIntegerValue(value) ? whole : "float";
  const own = typeof value === "boolean" ? "boolean" : isNumeric(value) ? number : "tag";
  if (known === undefined || known === own) return own;
  if (![known, own].every((type) => numberTypes.includes(type))) return "string";
  return known === "float" || own === "float" ? "float" : "unsigned";
}

/** Converts a row to a point. Throws INVALID_ARGUMENT if that is not possible. */
export function rowToPoint(
  row: BsonDocument,
  layout: RowToPointMapping,
  count: CellConversionListener,
): Point {
  const { times, types } = layout;
  const { time: earlier, later } = timesOfRow(row, times, count);
  const time = later !== undefined && layout.prefersLater === true ? later : earlier;
  const tags: [string, string][] = [];
  const fields: PointField[] = [];
  const pairs: string[] = [];
  for (const [name, value] of row) {
    if (name === times.time || name === times.clock || value === null) continue;
    if (name === "time" || name === "") throw refusal(`a tag or field cannot be named "${name}"`);
    const type = types.get(name) ?? "tag";
    if (type === "tag") tags.push([name, plainText(value)]);
    else {
      const text = formatLineProtocolField(name, value, type);
      pairs.push(`${escapeLineProtocolKey(name)}=${text}`);
      const stored = type === "string" ? plainText(value) : valueIn(text);
      fields.push({ name, kind: type, value: stored });
    }
    if (type === "float" && typeof value !== "number" && !fitsFloat(plainText(value))) {
      count(name, "rounded", plainText(value));
    }
    if (type === "string" && typeof value !== "string") count(name, "asText", plainText(value));
  }
  if (fields.length === 0) throw refusal("it has no field besides time and tags");
  return {
    tags,
    fields,
    time,
    isRepeated: later !== undefined,
    text: `${formatLineProtocolTags(tags)} ${pairs.join(",")} ${time}`,
  };
}

/** Parses a line protocol number or boolean. */
function valueIn(text: string): number | bigint | boolean {
  if (text === "true" || text === "false") return text === "true";
  return /[iu]$/.test(text) ? BigInt(text.slice(0, -1)) : Number(text);
}

export function formatLineProtocolTags(tags: readonly (readonly [string, string])[]): string {
  const filled = tags.filter(([, value]) => value !== "");
  return filled
    .map(([name, value]) => `,${escapeLineProtocolKey(name)}=${escapeLineProtocolKey(value)}`)
    .sort()
    .join("");
}

export function formatLineProtocolField(
  name: string,
  value: BsonValue,
  type: PointColumnType,
): string {
  if (type === "string") return quoteStringField(plainText(value));
  if (type === "boolean" && typeof value === "boolean") return String(value);
  if (type === "integer" && widenColumnType(undefined, value) === type) return `${String(value)}i`;
  if (type === "unsigned" && isIntegerValue(value) && Number(value) >= 0)
    return `${String(value)}u`;
  if (type === "float" && isNumeric(value)) {
    const number = value instanceof Decimal128 ? decimalToDouble(value) : Number(plainText(value));
    if (Number.isFinite(number)) return stringifyKeepingNegativeZero(number);
  }
  const how = type === "integer" ? `; --types '${name}=float' is for a new field` : "";
  throw refusal(`${name} is ${plainText(value)}, and the field has the type ${type}${how}`);
}

function plainText(value: BsonValue): string {
  if (value instanceof ObjectId) return value.hex;
  if (value instanceof Decimal128) return printDecimal(value);
  if (value instanceof Double) return stringifyKeepingNegativeZero(value.value);
  if (value instanceof BsonDate) {
    const ns =
      value instanceof NanosecondDate && value.ns > 0 ? String(value.ns).padStart(6, "0") : "";
    return new Date(value.ms).toISOString().replace("Z", `${ns}Z`);
  }
  if (typeof value !== "object") return stringifyKeepingNegativeZero(value);
  throw refusal("points have no lists, objects and other types of documents");
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
