/** Finds the first element of an encoded array that passes a test, for $elemMatch. */
import { endOfValue } from "../../bson/read.ts";
import { interruptibleLoop, isInResumableCall, makeOperatorResumable } from "../pauses.ts";
import { afterElements } from "./path-test.ts";
import { offsetAfterName } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

/** Returns the element's index, or -1. The array begins at the offset `at`. */
export function indexOfPassingElement(bytes: Buffer, at: number, test: ValueTest): number {
  if (isInResumableCall()) return searchWithPauses(bytes, at, test);
  for (let each = 0, next = at + 4; ; each++) {
    const type = bytes[next] as number;
    if (type === 0) return afterElements(each, -1);
    const valueAt = offsetAfterName(bytes, next + 1);
    if (test(bytes, type, valueAt)) return afterElements(each, each);
    next = endOfValue(bytes, type, valueAt);
  }
}

/** Keeps its position, so that it need not replay the earlier elements after each pause. */
function searchWithPauses(bytes: Buffer, at: number, test: ValueTest): number {
  let next = at + 4;
  let found = -1;
  const endsAt = (each: number): boolean => {
    const type = bytes[next] as number;
    if (type === 0) return true;
    const valueAt = offsetAfterName(bytes, next + 1);
    if (test(bytes, type, valueAt)) found = each;
    next = endOfValue(bytes, type, valueAt);
    return found >= 0;
  };
  // An array has fewer elements than bytes.
  const search = () => interruptibleLoop(bytes.length, endsAt, () => found);
  return makeOperatorResumable(search)(undefined) as number;
}
