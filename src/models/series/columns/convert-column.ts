/**
 * Converts columns for fields whose type was set explicitly. Numbers are cast, strings are parsed,
 * and booleans become 0 or 1. A string that cannot be parsed becomes a missing value.
 */
import { INT64_MAX, INT64_MIN, UINT64_MAX } from "../../../base/bigints.ts";
import type { Column } from "./column.ts";
import { fieldTypeCodes } from "./field-type.ts";
import type { FieldType } from "./field-type.ts";
import { MutableColumn } from "./mutable-column.ts";

const numberText = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
const integerText = /^([+-]?\d+)[iu]?$/;
const booleanTexts = new Map([
  ...["t", "T", "true", "True", "TRUE"].map((text) => [text, true] as const),
  ...["f", "F", "false", "False", "FALSE"].map((text) => [text, false] as const),
]);

type FieldValue = number | bigint | string | boolean;

/** Converts a column to `type`. Returns undefined if none of its values can be converted. */
export function convertColumn(column: Column, type: FieldType): Column | undefined {
  if (column.type === type) return column;
  const count = column.values.length;
  const converted = new MutableColumn(type, count);
  for (let row = 0; row < count; row++) {
    if (column.present?.[row] === 0) continue;
    const stored = column.values[row] as number | bigint | string;
    const value = convertFieldValue(
      column.type === fieldTypeCodes.boolean ? stored === 1 : stored,
      type,
    );
    if (value === undefined) continue;
    if (typeof value === "string") converted.setText(row, value);
    else if (typeof value === "bigint") converted.setBig(row, value);
    else converted.setNumber(row, Number(value));
  }
  return converted.finish();
}

/**
 * Converts a value to `type`, or returns undefined if that is impossible. Only integers outside the
 * safe range are returned as bigints.
 */
export function convertFieldValue(value: FieldValue, type: FieldType): FieldValue | undefined {
  switch (type) {
    case fieldTypeCodes.string:
      return String(value);
    case fieldTypeCodes.boolean:
      return typeof value === "string" ? booleanTexts.get(value.trim()) : Boolean(value);
    case fieldTypeCodes.integer:
      return clampInteger(integerOf(value), INT64_MIN, INT64_MAX);
    case fieldTypeCodes.unsigned:
      return clampInteger(integerOf(value), 0n, UINT64_MAX);
    case fieldTypeCodes.float:
      return numberOf(value);
  }
}

function numberOf(value: FieldValue): number | undefined {
  if (typeof value !== "string") return Number(value);
  const text = value.trim();
  const number = numberText.test(text) ? Number(text) : Number.NaN;
  return Number.isFinite(number) ? number : undefined;
}

function integerOf(value: FieldValue): bigint | undefined {
  const whole = typeof value === "string" ? integerText.exec(value.trim())?.[1] : undefined;
  if (whole !== undefined) return BigInt(whole.replace("+", ""));
  const number = typeof value === "bigint" ? value : numberOf(value);
  if (number === undefined) return undefined;
  return typeof number === "bigint" ? number : BigInt(Math.trunc(number));
}

function clampInteger(
  value: bigint | undefined,
  min: bigint,
  max: bigint,
): number | bigint | undefined {
  if (value === undefined) return undefined;
  const kept = value < min ? min : value > max ? max : value;
  const number = Number(kept);
  return Number.isSafeInteger(number) ? number : kept;
}
