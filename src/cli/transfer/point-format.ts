/** Turns rows into points: chooses the types of tags and fields, and writes their values. */
import { CronosError } from "../../base/errors.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { printDecimal } from "../../bson/decimal-text.ts";
import { BsonDate, Decimal128, Double, isNumeric, ObjectId } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { ExactDate } from "./cell-dates.ts";
import { fitsFloat } from "./cell-numbers.ts";
import type { CountConversion } from "./conversions.ts";
import { escapedKey, quotedField } from "./line-protocol.ts";
import { isWhole, timeOfRow } from "./row-times.ts";
import type { TimeColumns } from "./row-times.ts";

export type FieldType = "tag" | "float" | "integer" | "unsigned" | "string" | "boolean";

export interface PointLayout {
  readonly times: TimeColumns;
  readonly types: ReadonlyMap<string, FieldType>;
}

export interface Point {
  /** As in line protocol, sorted. */
  readonly tags: string;
  /** Names, and values as in line protocol. */
  readonly fields: readonly (readonly [string, string])[];
  readonly time: bigint;
}

/** The type of a column with this value besides those that gave `known`. Text becomes a tag. */
export function widenedType(known: FieldType | undefined, value: BsonValue): FieldType {
  const number = isWhole(value) ? "integer" : "float";
  const own = typeof value === "boolean" ? "boolean" : isNumeric(value) ? number : "tag";
  if (known === undefined || known === own) return own;
  const areNumbers = [known, own].every((type) => type === "integer" || type === "float");
  return areNumbers ? "float" : "string";
}

/** Throws why the row cannot be a point. */
export function pointOf(row: BsonDocument, layout: PointLayout, count: CountConversion): Point {
  const { times, types } = layout;
  const time = timeOfRow(row, times, count);
  const tags: [string, string][] = [];
  const fields: [string, string][] = [];
  for (const [name, value] of row) {
    if (name === times.time || name === times.clock || value === null) continue;
    if (name === "time" || name === "") throw refusal(`a tag or field cannot be named "${name}"`);
    const type = types.get(name) ?? "tag";
    if (type === "tag") tags.push([name, plainText(value)]);
    else fields.push([escapedKey(name), fieldText(name, value, type)]);
    if (type === "float" && typeof value !== "number" && !fitsFloat(plainText(value))) {
      count(name, "rounded", plainText(value));
    }
    if (type === "string" && typeof value !== "string") count(name, "asText", plainText(value));
  }
  if (fields.length === 0) throw refusal("it has no field besides time and tags");
  return { tags: tagsText(tags), fields, time };
}

export function tagsText(tags: readonly (readonly [string, string])[]): string {
  const filled = tags.filter(([, value]) => value !== "");
  return filled.map(([name, value]) => `,${escapedKey(name)}=${escapedKey(value)}`).sort().join("");
}

export function fieldText(name: string, value: BsonValue, type: FieldType): string {
  if (type === "string") return quotedField(plainText(value));
  if (type === "boolean" && typeof value === "boolean") return String(value);
  if (type === "integer" && isWhole(value)) return `${String(value)}i`;
  if (type === "unsigned" && isWhole(value) && Number(value) >= 0) return `${String(value)}u`;
  if (type === "float" && isNumeric(value)) {
    const number = value instanceof Decimal128 ? decimalToDouble(value) : Number(plainText(value));
    if (Number.isFinite(number)) return String(number);
  }
  const how = type === "integer" ? `; --types '${name}=float' is for a new field` : "";
  throw refusal(`${name} is ${plainText(value)}, and the field has the type ${type}${how}`);
}

function plainText(value: BsonValue): string {
  if (value instanceof ObjectId) return value.hex;
  if (value instanceof Decimal128) return printDecimal(value);
  if (value instanceof Double) return String(value.value);
  if (value instanceof BsonDate) {
    const ns = value instanceof ExactDate && value.ns > 0 ? String(value.ns).padStart(6, "0") : "";
    return new Date(value.ms).toISOString().replace("Z", `${ns}Z`);
  }
  if (typeof value !== "object") return String(value);
  throw refusal("points have no lists, objects and other types of documents");
}

function refusal(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
