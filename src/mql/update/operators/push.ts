/** Implements $push, which inserts elements into an array, then sorts it, and then slices it. */
import { finishSteps } from "../../../base/steps.ts";
import { compareValues } from "../../../bson/compare.ts";
import type { StringComparator } from "../../../bson/compare.ts";
import { ElementCursor, findElement, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import {
  bsonTypes,
  isArray,
  isDocument,
  isNumeric,
  typeNameOfCode,
  typeNameOfValue,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeValue } from "../../../bson/write.ts";
import { toDouble } from "../../../bson/arithmetic.ts";
import { mqlError } from "../../mql-error.ts";
import { shouldYieldAfter } from "../../pauses.ts";
import { mergeSortInSteps } from "../../sorted-runs.ts";
import type { Pausable } from "../../steps.ts";
import { isWholeNumber, truncateToInt64 } from "../../whole-number.ts";
import { encodeOperand } from "../encoded-operands.ts";
import { COMPILE_STEP_ITEMS, elementWork, areIdentical, encodeRawArray } from "../modifier.ts";
import type { FieldModifier, PausableChange, UpdateOperatorParser } from "../modifier.ts";

interface Push {
  readonly values: readonly RawValue[];
  /**
   * The insertion index. A negative index counts from the end. If omitted, the values are appended.
   */
  readonly position?: number | undefined;
  readonly sort?: ((values: readonly RawValue[]) => Pausable<RawValue[]>) | undefined;
  /** The number of elements to keep. A negative number keeps the last elements. */
  readonly slice?: number | undefined;
}

export const parsePush: UpdateOperatorParser = (argument, _field, { collation }) => {
  return isDocument(argument) && argument.has("$each")
    ? parseClauses(argument, collation?.compareText)
    : pushing({ values: [encodeOperand(argument)] });
};

function pushing(push: Push): FieldModifier {
  return {
    change: (value, { path, id }) => {
      if (value.type === bsonTypes.array) return pushInto(value, push);
      const message =
        `The field '${path}' must be an array but is of type ${typeNameOfCode(value.type)} ` +
        `in document {${id}}`;
      throw mqlError("BadValue", message);
    },
    create: () => finishSteps(encodeRawArray(finishSteps(pushed([], push)))),
  };
}

function* pushInto(array: RawValue, push: Push): PausableChange {
  const { values, position, sort, slice } = push;
  if (position === undefined && sort === undefined && slice === undefined) {
    const isEmpty = array.bytes[array.at + 4] === 0;
    return values.length === 0 ? undefined : { appended: values, isReportedWhole: isEmpty };
  }
  const before: RawValue[] = [];
  for (const elements = new ElementCursor(array.bytes, array.at); elements.next();) {
    before.push(elements.toRawValue());
    if (shouldYieldAfter(1)) yield;
  }
  const after = yield* pushed(before, push);
  const isAppended =
    sort === undefined &&
    (position === undefined || position > before.length) &&
    after.length === before.length + values.length;
  if (isAppended && values.length > 0) {
    return { appended: values, isReportedWhole: before.length === 0 };
  }
  const changed = yield* encodeRawArray(after);
  return areIdentical(array, changed) ? undefined : changed;
}

function* pushed(
  before: readonly RawValue[],
  { values, position, sort, slice }: Push,
): Pausable<RawValue[]> {
  // A negative position counts from the end, as in slice().
  const placed =
    position === undefined
      ? before.concat(values)
      : before.slice(0, position).concat(values, before.slice(position));
  const sorted = sort === undefined ? placed : yield* sort(placed);
  if (slice === undefined) return sorted;
  if (slice >= 0) return sorted.slice(0, slice);
  return sorted.slice(slice);
}

const clauses = new Set(["$each", "$slice", "$sort", "$position"]);

function* parseClauses(
  argument: BsonDocument,
  compareText: StringComparator | undefined,
): Pausable<FieldModifier> {
  for (const name of argument.keys()) {
    if (!clauses.has(name)) throw mqlError("BadValue", `Unrecognized clause in $push: ${name}`);
  }
  const each = argument.get("$each");
  if (!isArray(each)) {
    const message =
      "The argument to $each in $push must be an array but it was of type: " +
      typeNameOfValue(each);
    throw mqlError("BadValue", message);
  }
  const slice = parseInteger(argument.get("$slice"), (type) => {
    return `The value for $slice must be an integer value but was given type: ${type}`;
  });
  const order = argument.get("$sort");
  const sort = order === undefined ? undefined : parseSort(order, compareText);
  const position = parseInteger(argument.get("$position"), (type) => {
    return `The value for $position must be an integer value, not of type: ${type}`;
  });
  const values: RawValue[] = [];
  for (const value of each) if (values.push(encodeValue(value)) % COMPILE_STEP_ITEMS === 0) yield;
  return pushing({ values, slice, sort, position });
}

function parseInteger(
  value: BsonValue | undefined,
  refusal: (type: string) => string,
): number | undefined {
  if (value === undefined) return undefined;
  const whole = isWholeNumber(value) ? truncateToInt64(value) : undefined;
  if (whole === undefined) throw mqlError("BadValue", refusal(typeNameOfValue(value)));
  return Number(whole);
}

interface SortPart {
  /** The path within each element. An empty path sorts by the element itself. */
  readonly path: readonly Buffer[];
  readonly sign: number;
}

function parseSort(
  sort: BsonValue,
  compareText: StringComparator | undefined,
): (values: readonly RawValue[]) => Pausable<RawValue[]> {
  const parts = isDocument(sort) ? parseSortFields(sort) : [{ path: [], sign: parseSign(sort) }];
  return (values) => sortElements(values, parts, compareText);
}

function* sortElements(
  values: readonly RawValue[],
  parts: readonly SortPart[],
  compareText: StringComparator | undefined,
): Pausable<RawValue[]> {
  // One flat list of keys causes much less garbage collection than a list for each element.
  const keys: (BsonValue | undefined)[] = [];
  const positions: number[] = [];
  for (const value of values) {
    positions.push(positions.length);
    for (const { path } of parts) keys.push(valueAt(value, path));
    if (shouldYieldAfter(elementWork(value))) yield;
  }
  const { length } = parts;
  const sorted = yield* mergeSortInSteps(positions, (a, b) => {
    for (let at = 0; at < length; at++) {
      const order = compareValues(keys[a * length + at], keys[b * length + at], compareText);
      if (order !== 0) return order * (parts[at] as SortPart).sign;
    }
    return 0;
  });
  return sorted.map((position) => values[position] as RawValue);
}

function parseSign(value: BsonValue): number {
  if (!isNumeric(value)) {
    const message =
      "The $sort is invalid: use 1/-1 to sort the whole element, " +
      "or {field:1/-1} to sort embedded fields";
    throw mqlError("BadValue", message);
  }
  const sign = toDouble(value);
  if (sign === 1 || sign === -1) return sign;
  throw mqlError("BadValue", "The $sort element value must be either 1 or -1");
}

function parseSortFields(sort: BsonDocument): readonly SortPart[] {
  if (sort.size === 0) {
    throw mqlError("BadValue", "The sort pattern is empty when it should be a set of fields.");
  }
  return [...sort].map(([field, value]) => {
    if (!isNumeric(value)) {
      throw mqlError("BadValue", "The $sort element value must be either 1 or -1");
    }
    const sign = parseSign(value);
    if (field === "") throw mqlError("BadValue", "The $sort field cannot be empty");
    const names = field.split(".");
    if (names.includes("")) {
      const message = `The $sort field is a dotted field but has an empty part: ${field}`;
      throw mqlError("BadValue", message);
    }
    return { path: names.map((name) => Buffer.from(name, "utf8")), sign };
  });
}

/** Returns an element's sort value. A missing value sorts like null. */
function valueAt(element: RawValue, path: readonly Buffer[]): BsonValue | undefined {
  let value = element;
  for (const name of path) {
    if (value.type !== bsonTypes.document && value.type !== bsonTypes.array) return undefined;
    const found = findElement(value.bytes, value.at, name);
    if (found === undefined) return undefined;
    value = found;
  }
  return readValue(value);
}
