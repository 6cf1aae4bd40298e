/**
 * Implements the filter operators that test a property of a value: $type, $size, $mod and the $bits
 * operators.
 */
import { endOfValue, int32At } from "../../bson/read.ts";
import { Binary, bsonTypes } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { FilterNode } from "./filter-node.ts";
import { offsetAfterName, MISSING_TYPE, valueAt } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";
import { isWholeNumber, truncateToInt64 } from "../whole-number.ts";

export function compileTypeTest(types: ReadonlySet<number>): ValueTest {
  const isWanted = new Uint8Array(256);
  for (const type of types) isWanted[type] = 1;
  isWanted[MISSING_TYPE] = 0;
  return (_bytes, type) => isWanted[type] === 1;
}

export function compileSizeTest(size: number): ValueTest {
  return (bytes, type, at) => {
    if (type !== bsonTypes.array) return false;
    let next = at + 4;
    let count = 0;
    while (bytes[next] !== 0 && count <= size) {
      const element = bytes[next] as number;
      next = endOfValue(bytes, element, offsetAfterName(bytes, next + 1));
      count++;
    }
    return count === size;
  };
}

/** Implements $mod. The value is truncated first, and the remainder has the sign of the value. */
export function compileModTest({
  by,
  rest,
}: {
  readonly by: bigint;
  readonly rest: bigint;
}): ValueTest {
  const smallBy = Number(by);
  const smallRest = Number(rest);
  const isSmall = Number.isSafeInteger(smallBy) && Number.isSafeInteger(smallRest);
  return (bytes, type, at) => {
    if (isSmall && type === bsonTypes.int32) return int32At(bytes, at) % smallBy === smallRest;
    const value = truncateToInt64(valueAt(bytes, type, at));
    return value !== undefined && value % by === rest;
  };
}

type BitsNode = Extract<FilterNode, { kind: "bits" }>;

/**
 * Implements the $bits operators for 64-bit integers and binary data. Position 0 is the least
 * significant bit.
 */
export function compileBitsTest({
  operator,
  positions,
}: Pick<BitsNode, "operator" | "positions">): ValueTest {
  const wantsSet = operator === "allSet" || operator === "anySet";
  const wantsAll = operator === "allSet" || operator === "allClear";
  return (bytes, type, at) => {
    const value = valueAt(bytes, type, at);
    const isSet = bitReader(value);
    if (isSet === undefined) return false;
    for (const position of positions) {
      if ((isSet(position) === wantsSet) !== wantsAll) return !wantsAll;
    }
    return wantsAll;
  };
}

function bitReader(value: BsonValue | undefined): ((position: number) => boolean) | undefined {
  if (value instanceof Binary) {
    const { bytes } = value;
    return (position) => (((bytes[position >> 3] ?? 0) >> (position & 7)) & 1) === 1;
  }
  const whole = truncateToInt64(value);
  if (whole === undefined || !isWholeNumber(value)) return undefined;
  // Numbers are sign-extended beyond bit 63.
  return (position) => ((whole >> BigInt(Math.min(position, 63))) & 1n) === 1n;
}
