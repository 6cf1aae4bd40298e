/**
 * Compiles the sort patterns of operators such as $sortArray, which order elements by their fields
 * or by their whole values.
 */
import { isArray, isDocument, isNumeric } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { toExactBigInt } from "../../bson/arithmetic.ts";
import type { Collation } from "../collation.ts";
import { comparePausablyIfLarge } from "../compare-large.ts";
import type { MaybePausableComparison } from "../compare-large.ts";
import { mqlError } from "../mql-error.ts";
import type { Pausable } from "../steps.ts";

export type ElementComparator = (a: BsonValue, b: BsonValue) => MaybePausableComparison;

/**
 * Returns a comparison function. `pattern` is 1 or -1 to compare whole values, or a document such
 * as {"a.b": 1, c: -1}.
 */
export function compileSortPattern(pattern: BsonValue, collation?: Collation): ElementComparator {
  const compareText = collation?.compareText;
  const inDirection = (direction: BsonValue): ElementComparator => {
    if (directionOf(direction) > 0) return (a, b) => comparePausablyIfLarge(a, b, compareText);
    return (a, b) => comparePausablyIfLarge(b, a, compareText);
  };
  if (!isDocument(pattern)) return inDirection(pattern);
  if (pattern.size === 0) {
    const text = "The $sort pattern is empty when it should be a set of fields.";
    throw mqlError("BadValue", text);
  }
  const fields = [...pattern].map(([path, direction]) => {
    if (path === "" || path.split(".").includes("")) {
      throw mqlError("BadValue", "The $sort field cannot be empty, nor end or begin with a dot");
    }
    return { names: path.split("."), compare: inDirection(direction) };
  });
  function compareFrom(a: BsonValue, b: BsonValue, first = 0): MaybePausableComparison {
    for (let at = first; at < fields.length; at++) {
      const { names, compare } = fields[at] as (typeof fields)[number];
      const order = compare(valueAt(a, names) ?? null, valueAt(b, names) ?? null);
      if (typeof order !== "number") return thenFrom(order, [a, b], at + 1);
      if (order !== 0) return order;
    }
    return 0;
  }
  function* thenFrom(steps: Pausable<number>, pair: Pair, next: number): Pausable<number> {
    const order = (yield* steps) || compareFrom(...pair, next);
    return typeof order === "number" ? order : yield* order;
  }
  return compareFrom;
}

type Pair = readonly [BsonValue, BsonValue];

function directionOf(value: BsonValue): number {
  const direction = isNumeric(value) ? toExactBigInt(value) : undefined;
  if (direction === 1n || direction === -1n) return Number(direction);
  throw mqlError("BadValue", "The $sort element value must be either 1 or -1");
}

/** Returns the value at a path. If the path runs into an array, the whole array is returned. */
function valueAt(value: BsonValue, names: readonly string[]): BsonValue | undefined {
  let found: BsonValue | undefined = value;
  for (const name of names) {
    if (isArray(found) && found !== value) return found;
    if (!isDocument(found)) return undefined;
    found = (found as BsonDocument).get(name);
  }
  return found;
}
