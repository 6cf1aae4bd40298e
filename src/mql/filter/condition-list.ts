/**
 * Evaluates a list of conditions, such as the branches of $or. Its cost grows with the filter
 * instead of the document, so it counts its work, and a long list can pause (see pauses.ts).
 */
import { countCpuWork } from "../../base/work-meter.ts";
import {
  interruptibleLoop,
  interruptIfOverBudget,
  isInResumableCall,
  makeOperatorResumable,
} from "../pauses.ts";

/** A ValueTest, or a DocumentTest, which ignores the third argument. */
export type Condition = (bytes: Buffer, second: number, third: number) => boolean;

/** This many conditions run without a pause. */
const GROUP_LENGTH = 16;

/** Returns `decisive` as soon as a condition does: true for OR, and false for AND. */
export function combineConditions<T extends Condition>(tests: readonly T[], decisive: boolean): T {
  if (tests.length <= GROUP_LENGTH) return groupOf(tests, decisive) as T;
  const groups: Condition[] = [];
  for (let at = 0; at < tests.length; at += GROUP_LENGTH)
    groups.push(groupOf(tests.slice(at, at + GROUP_LENGTH), decisive));
  return withPauses(groups, decisive) as T;
}

/** Counts the items that pass a test, and stops at `max`. */
export function countPassing<T>(
  items: readonly T[],
  test: (item: T) => boolean,
  max: number,
): number {
  let count = 0;
  if (items.length <= GROUP_LENGTH) {
    for (const item of items) if (test(item) && ++count === max) break;
    return count;
  }
  const visit = (at: number): boolean => test(items[at] as T) && ++count === max;
  const loop = () => interruptibleLoop(items.length, visit, () => count);
  return makeOperatorResumable(loop)(undefined) as number;
}

/** Lets a call pause after the condition, which is then not evaluated again. */
export function withPauseAfter(test: Condition): Condition {
  return (bytes, second, third) => {
    if (isInResumableCall())
      return makeOperatorResumable(() => test(bytes, second, third))(undefined) === true;
    interruptIfOverBudget();
    return test(bytes, second, third);
  };
}

function groupOf(tests: readonly Condition[], decisive: boolean): Condition {
  return (bytes, second, third) => {
    countCpuWork(tests.length);
    for (const test of tests) if (test(bytes, second, third) === decisive) return decisive;
    return !decisive;
  };
}

function withPauses(tests: readonly Condition[], decisive: boolean): Condition {
  return (bytes, second, third) => {
    let result = !decisive;
    const decides = (at: number): boolean => {
      result = (tests[at] as Condition)(bytes, second, third);
      return result === decisive;
    };
    const loop = () => interruptibleLoop(tests.length, decides, () => result);
    return (isInResumableCall() ? makeOperatorResumable(loop)(undefined) : loop()) === true;
  };
}
