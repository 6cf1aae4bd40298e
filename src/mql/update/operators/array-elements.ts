/** Implements $addToSet, $pop, $pull and $pullAll. */
import { finishSteps } from "../../../base/steps.ts";
import { ElementCursor } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import {
  BsonRegex,
  bsonTypes,
  isArray,
  isDocument,
  isNumeric,
  typeNameOfCode,
  typeNameOfValue,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { BsonWriter, encodeValue, buildBsonDocument } from "../../../bson/write.ts";
import { compileFilter, compileFilterNode } from "../../filter/compile-filter.ts";
import { parseFilter } from "../../filter/parse-filter.ts";
import { compileMembershipTest } from "../../filter/in-test.ts";
import { mqlError } from "../../mql-error.ts";
import { shouldYieldAfter } from "../../pauses.ts";
import { encodeGroupKey } from "../../pipeline/group-key.ts";
import type { QueryContext } from "../../query-context.ts";
import type { Pausable } from "../../steps.ts";
import { formatFieldForError, formatValueForError } from "../../format-value-for-error.ts";
import { isWholeNumber, truncateToInt64 } from "../../whole-number.ts";
import { COMPILE_STEP_ITEMS, elementWork, finishRawArray, encodeRawArray } from "../modifier.ts";
import type { PausableChange, FieldModifier, UpdateOperatorParser } from "../modifier.ts";

export const parseAddToSet: UpdateOperatorParser = function* (
  argument,
  _field,
  { collation },
): Pausable<FieldModifier> {
  const values = new Map<string, RawValue>();
  const wanted = parseEach(argument);
  let count = 0;
  for (const value of wanted) {
    if (++count % COMPILE_STEP_ITEMS === 0) yield;
    const key = encodeGroupKey(value, collation);
    if (!values.has(key)) values.set(key, encodeValue(value));
  }
  const isWanted = compileMembershipTest(wanted, collation);
  return {
    change: (value, { name }) => {
      if (value.type !== bsonTypes.array) {
        const message =
          `Cannot apply $addToSet to non-array field. Field named '${name}' has non-array type ` +
          typeNameOfCode(value.type);
        throw mqlError("BadValue", message);
      }
      return appendMissing(value, new Map(values), (element) => {
        const isPresent = isWanted(element.bytes, element.type, element.at);
        return isPresent ? encodeGroupKey(element.value, collation) : undefined;
      });
    },
    create: () => finishSteps(encodeRawArray([...values.values()])),
  };
};

/** `keyOf` returns an element's key in `missing`, or undefined if it is not one of those values. */
function* appendMissing(
  array: RawValue,
  missing: Map<string, RawValue>,
  keyOf: (element: ElementCursor) => string | undefined,
): PausableChange {
  const elements = new ElementCursor(array.bytes, array.at);
  while (missing.size > 0 && elements.next()) {
    const key = keyOf(elements);
    if (key !== undefined) missing.delete(key);
    if (shouldYieldAfter(elementWork(elements))) yield;
  }
  if (missing.size === 0) return undefined;
  return { appended: [...missing.values()], isReportedWhole: false };
}

function parseEach(argument: BsonValue): readonly BsonValue[] {
  if (!isDocument(argument)) return [argument];
  const [first] = argument;
  if (first?.[0] !== "$each") return [argument];
  const [, each] = first;
  if (!isArray(each)) {
    const message =
      "The argument to $each in $addToSet must be an array but it was of type " +
      typeNameOfValue(each);
    throw mqlError("TypeMismatch", message);
  }
  if (argument.size === 1) return each;
  const message = `Found unexpected fields after $each in $addToSet: ${formatValueForError(argument)}`;
  throw mqlError("BadValue", message);
}

export const parsePop: UpdateOperatorParser = (argument, field) => {
  const isFirst = parsePopEnd(argument, field) < 0;
  return {
    change: (value, { path }) => {
      if (value.type !== bsonTypes.array) {
        const type = typeNameOfCode(value.type);
        const message = `Path '${path}' contains an element of non-array type '${type}'`;
        throw mqlError("TypeMismatch", message);
      }
      return removeElements(value, ({ end }, index) =>
        isFirst ? index === 0 : end === value.end - 1,
      );
    },
  };
};

function parsePopEnd(argument: BsonValue, field: string): number {
  const shown = formatFieldForError(field, argument);
  if (!isNumeric(argument)) throw mqlError("FailedToParse", `Expected a number in: ${shown}`);
  if (!isWholeNumber(argument)) throw mqlError("FailedToParse", `Expected an integer: ${shown}`);
  const end = truncateToInt64(argument);
  if (end === undefined) {
    throw mqlError("FailedToParse", `Cannot represent as a 64-bit integer: ${shown}`);
  }
  if (end === 1n || end === -1n) return Number(end);
  throw mqlError("FailedToParse", `$pop expects 1 or -1, found: ${end}`);
}

type ElementTest = (element: RawValue) => boolean;

/** Returns a modifier that removes the array elements that pass `test`. */
function removing(test: ElementTest): FieldModifier {
  return {
    change: (value) => {
      if (value.type !== bsonTypes.array) {
        throw mqlError("BadValue", "Cannot apply $pull to a non-array value");
      }
      return removeElements(value, test);
    },
  };
}

function* removeElements(
  array: RawValue,
  test: (element: RawValue, index: number) => boolean,
): PausableChange {
  const elements = new ElementCursor(array.bytes, array.at);
  const writer = new BsonWriter();
  let count = 0;
  let kept = 0;
  while (elements.next()) {
    if (!test(elements, count++)) writer.rawItem(kept++, elements);
    if (shouldYieldAfter(elementWork(elements))) yield;
  }
  return kept === count ? undefined : finishRawArray(writer);
}

export const parsePullAll: UpdateOperatorParser = (argument, _field, { collation }) => {
  if (!isArray(argument)) {
    const message = `$pullAll requires an array argument but was given a ${typeNameOfValue(argument)}`;
    throw mqlError("BadValue", message);
  }
  const test = compileMembershipTest(argument, collation);
  return removing(({ bytes, type, at }) => test(bytes, type, at));
};

/**
 * Parses $pull. A plain value matches by equality. A document is either a set of conditions on each
 * element or a filter on elements that are documents.
 */
export const parsePull: UpdateOperatorParser = (argument, _field, context) => {
  if (argument instanceof BsonRegex) return removing(valueTest(argument, context));
  if (!isDocument(argument)) {
    const test = compileMembershipTest([argument], context.collation);
    return removing(({ bytes, type, at }) => test(bytes, type, at));
  }
  const [first = ""] = argument.keys();
  const isCondition = conditions.has(first);
  return removing((isCondition ? valueTest : documentTest)(argument, context));
};

/**
 * The operators that test a value directly. A $pull argument that starts with any other name is a
 * document filter.
 */
const conditions = new Set(
  (
    "$eq $ne $gt $gte $lt $lte $in $nin $all $size $exists $elemMatch $mod $type $regex $options " +
    "$bitsAllSet $bitsAllClear $bitsAnySet $bitsAnyClear " +
    "$geoWithin $geoIntersects $within $near $nearSphere $geoNear"
  ).split(" "),
);

function documentTest(filter: BsonDocument, context: QueryContext): ElementTest {
  const node = parseFilter(filter, { isTop: true, isElement: true });
  const compiled = compileFilterNode(node, context);
  return ({ bytes, type, at, end }) => {
    return type === bsonTypes.document && compiled.matches(bytes.subarray(at, end));
  };
}

/** The element is tested as the field "" of a document. */
function valueTest(condition: BsonValue, context: QueryContext): ElementTest {
  const compiled = compileFilter(new Map([["", condition]]), context);
  return (element) => compiled.matches(buildBsonDocument((writer) => writer.rawField("", element)));
}
