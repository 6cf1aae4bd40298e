/** Compares large arrays, documents and collated strings while yielding to the event loop. */
import { must } from "../base/assert.ts";
import {
  compareFieldTypeAndName,
  compareValuesIfCheap,
  isDocumentOrArray,
  stringOrSymbolText,
} from "../bson/compare.ts";
import type { StringComparator } from "../bson/compare.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../bson/types.ts";
import { runGeneratorInterruptibly } from "./large-values.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import type { Pausable } from "./steps.ts";

type Nested = BsonArray | BsonDocument;

/**
 * The result of a comparison (negative, 0 or positive), or a generator that computes it if the
 * comparison is slow.
 */
export type MaybePausableComparison = number | Pausable<number>;

/** Works like compareInSteps(), but avoids the cost of a generator for a short comparison. */
export function comparePausablyIfLarge(
  a: BsonValue,
  b: BsonValue,
  compareText?: StringComparator,
): MaybePausableComparison {
  return compareValuesIfCheap(a, b, compareText) ?? compareParts(a, b, compareText);
}

/** Works like compareValues(), but can be interrupted; see pauses.ts. */
export function compareInterruptibly(
  a: BsonValue,
  b: BsonValue,
  compareText?: StringComparator,
): number {
  return (
    compareValuesIfCheap(a, b, compareText) ??
    runGeneratorInterruptibly(compareParts(a, b, compareText))
  );
}

export function* compareInSteps(
  a: BsonValue,
  b: BsonValue,
  compareText?: StringComparator,
): Pausable<number> {
  return compareValuesIfCheap(a, b, compareText) ?? (yield* compareParts(a, b, compareText));
}

/** Compares two arrays, two documents or two collated strings while yielding to the event loop. */
function* compareParts(
  a: BsonValue,
  b: BsonValue,
  compareText?: StringComparator,
): Pausable<number> {
  if (!isDocumentOrArray(a))
    return yield* must(compareText?.inSteps)(stringOrSymbolText(a), stringOrSymbolText(b));
  const others = (b as Nested).entries();
  for (const part of a.entries()) {
    if (shouldYieldToEventLoop()) yield undefined;
    const other = others.next().value;
    if (other === undefined) return 1;
    const order =
      (typeof part[0] === "string" && compareFieldTypeAndName(part as Field, other as Field)) ||
      (compareValuesIfCheap(part[1], other[1], compareText) ??
        (yield* compareParts(part[1], other[1], compareText)));
    if (order !== 0) return order;
  }
  return others.next().done === true ? 0 : -1;
}

type Field = [name: string, value: BsonValue];
