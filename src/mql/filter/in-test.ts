/** $in: sets of the wanted values, so that a list of thousands costs as much as one of three. */
import { areEqual, isNested } from "../../bson/compare.ts";
import { orderedKey, orderedKeyOf } from "../../bson/ordered-key.ts";
import { endOfValue, int32At, int64NumberAt } from "../../bson/read.ts";
import { bsonTypes, isNumeric, ObjectId, typeOf } from "../../bson/types.ts";
import type { BsonArray, BsonSymbol, BsonValue } from "../../bson/types.ts";
import type { Collation } from "../collation.ts";
import { exactNumber } from "./compare-test.ts";
import { isString, MISSING, textAt, valueAt } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/**
 * Whether a value is equal to one of these; null is equal to missing. Each set is made when the
 * first value of its kind is met: most filters need one, and those that are only checked none.
 */
export function inTest(values: BsonArray, collation?: Collation): ValueTest {
  let numbers: ReadonlySet<number> | undefined;
  let texts: ValueTest | undefined;
  let objectIds: ValueTest | undefined;
  let others: ValueTest | undefined;
  const hasNumber = (number: number): boolean => (numbers ??= numbersOf(values)).has(number);
  const hasNull = values.includes(null);
  return (bytes, type, at) => {
    if (type === bsonTypes.int32) return hasNumber(int32At(bytes, at));
    if (type === bsonTypes.double) return hasNumber(bytes.readDoubleLE(at));
    if (isString(type)) return (texts ??= textsTest(values, collation))(bytes, type, at);
    if (type === bsonTypes.objectId) return (objectIds ??= objectIdsTest(values))(bytes, type, at);
    if (type === MISSING || type === bsonTypes.null) return hasNull;
    if (type === bsonTypes.int64) {
      const number = int64NumberAt(bytes, at);
      if (Number.isSafeInteger(number)) return hasNumber(number);
    }
    return (others ??= othersTest(values, collation))(bytes, type, at);
  };
}

function objectIdsTest(values: BsonArray): ValueTest {
  const ids = new Set<string>();
  for (const value of values) if (value instanceof ObjectId) ids.add(value.hex);
  return (bytes, type, at) => ids.has(bytes.toString("hex", at, endOfValue(bytes, type, at)));
}

/** A Set takes NaN for equal to itself and -0 for 0, as MongoDB does. */
function numbersOf(values: BsonArray): ReadonlySet<number> {
  const numbers = new Set<number>();
  for (const value of values) {
    const number = isNumeric(value) ? exactNumber(value) : undefined;
    if (number !== undefined) numbers.add(number);
  }
  return numbers;
}

function isText(value: BsonValue): value is string | BsonSymbol {
  return isString(typeOf(value));
}

function textOf(value: string | BsonSymbol): string {
  return typeof value === "string" ? value : value.text;
}

function textsTest(values: BsonArray, collation: Collation | undefined): ValueTest {
  const wanted = values.filter(isText).map(textOf);
  if (wanted.length === 0) return () => false;
  if (collation !== undefined) {
    const folded = new Set(wanted.map((text) => collation.foldText(text)));
    return (bytes, _type, at) => folded.has(collation.foldText(textAt(bytes, at)));
  }
  // One character for each byte: faster than decoding.
  const texts = new Set(wanted.map(bytesOfText));
  return (bytes, _type, at) => {
    return texts.has(bytes.toString("latin1", at + 4, at + 3 + int32At(bytes, at)));
  };
}

const beyondAscii = /[\u0080-\uffff]/;

function bytesOfText(text: string): string {
  return beyondAscii.test(text) ? Buffer.from(text, "utf8").toString("latin1") : text;
}

function othersTest(values: BsonArray, collation: Collation | undefined): ValueTest {
  const others = values.filter((value) => {
    return value !== null && !isText(value) && !(value instanceof ObjectId);
  });
  const nested = collation === undefined ? [] : others.filter(isNested);
  const keys = new Set(others.map(orderedKey));
  if (keys.size === 0) return () => false;
  return (bytes, type, at) => {
    if (nested.length > 0 && (type === bsonTypes.document || type === bsonTypes.array)) {
      const value = valueAt(bytes, type, at);
      return nested.some((each) => areEqual(value, each, collation?.compareText));
    }
    return keys.has(orderedKeyOf({ bytes, type, at, end: endOfValue(bytes, type, at) }));
  };
}
