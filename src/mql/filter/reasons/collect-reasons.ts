/** The loop with which explanations go through the parts of a filter or of a document. */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { interruptibleLoop, makeOperatorResumable } from "../../pauses.ts";

/** The cost of one reason, in `cpuWorkMeter` units. */
const REASON_WORK = 50;

/**
 * Returns the first `max` results of `describe` that are not undefined. After a pause, it continues
 * at the same item, and does not call `listItems` again (see pauses.ts).
 */
export function collectReasons<T, R extends BsonValue>(
  listItems: () => readonly T[],
  describe: (item: T, index: number) => R | undefined,
  max = Number.POSITIVE_INFINITY,
): readonly R[] {
  const collect = () => {
    const items = listItems();
    const reasons: R[] = [];
    const visit = (index: number): boolean => {
      const reason = describe(items[index] as T, index);
      if (reason === undefined) return false;
      countCpuWork(REASON_WORK);
      return reasons.push(reason) === max;
    };
    return interruptibleLoop(items.length, visit, () => reasons);
  };
  return makeOperatorResumable(collect)(undefined) as readonly R[];
}
