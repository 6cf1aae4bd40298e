/** Keys that are the same for all values that are equal, under the collation if there is one. */
import { countCpuWork } from "../../base/work-meter.ts";
import { mapStrings } from "../../bson/map-strings.ts";
import {
  orderedKeyOfField,
  missingValueKey,
  orderedKeyOfContainer,
  encodeOrderedKey,
} from "../../bson/ordered-key.ts";
import type { BsonValue } from "../../bson/types.ts";
import { checkCombiningMarkLimit } from "../collation-limits.ts";
import { FOLD_CHUNK_CHARACTERS } from "../collation-chunks.ts";
import type { Collation } from "../collation.ts";
import { runGeneratorInterruptibly, isLargeValue } from "../large-values.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";

/**
 * The number of element keys that are joined at a time. Joining them early spares the garbage
 * collector from moving them.
 */
const JOINED_PARTS = 1_024;
const PART_WORK = 6;

/**
 * Returns a string that is the same for all equal values. A missing value has the same key as null.
 */
export function encodeGroupKey(value: BsonValue | undefined, collation?: Collation): string {
  if (value === undefined) return missingValueKey;
  return encodeOrderedKey(collation === undefined ? value : folded(value, collation));
}

/**
 * Returns whether a value is so large that building its key or comparing it must yield to the event
 * loop.
 */
export function isSlowToCompare(value: BsonValue): boolean {
  return typeof value === "string" ? value.length > FOLD_CHUNK_CHARACTERS : isLargeValue(value);
}

/**
 * Works like encodeGroupKey(), but returns undefined if the value is large enough to need
 * encodeGroupKeyInSteps().
 */
export function encodeGroupKeyIfSmall(value: BsonValue, collation?: Collation): string | undefined {
  return isSlowToCompare(value) ? undefined : encodeGroupKey(value, collation);
}

/** Works like encodeGroupKey(), but can be interrupted; see pauses.ts. */
export function encodeGroupKeyInterruptibly(value: BsonValue, collation?: Collation): string {
  return (
    encodeGroupKeyIfSmall(value, collation) ??
    runGeneratorInterruptibly(encodeGroupKeyInSteps(value, collation))
  );
}

export function* encodeGroupKeyInSteps(value: BsonValue, collation?: Collation): Pausable<string> {
  if (typeof value === "string" && collation?.foldInSteps !== undefined) {
    return encodeOrderedKey(yield* collation.foldInSteps(value));
  }
  if (!isLargeValue(value)) return encodeGroupKey(value, collation);
  const joined: string[] = [];
  const parts: string[] = [];
  for (const [name, each] of value.entries()) {
    const key =
      encodeGroupKeyIfSmall(each, collation) ?? (yield* encodeGroupKeyInSteps(each, collation));
    parts.push(typeof name === "string" ? orderedKeyOfField(name, key) : key);
    if (parts.length === JOINED_PARTS) joined.push(parts.splice(0).join(""));
    countCpuWork(PART_WORK + (key.length >> 6));
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return orderedKeyOfContainer(value, joined.concat(parts));
}

/** Returns a copy of the value with every string folded by the collation. */
function folded(value: BsonValue, collation: Collation): BsonValue {
  return mapStrings(value, (text) => {
    checkCombiningMarkLimit(text);
    return collation.foldText(text);
  });
}
