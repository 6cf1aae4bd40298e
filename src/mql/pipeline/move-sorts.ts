/**
 * Moves $sort, $skip and $limit before the $lookup stages that they follow. $lookup returns each
 * document once and in order, so an index can then serve the sort, and only the results are joined.
 */
import { isDocument } from "../../bson/types.ts";
import { topLevelFieldName } from "./filter-fields.ts";
import type { PlannedStage } from "./move-matches.ts";

export function moveSortsBeforeLookups(stages: readonly PlannedStage[]): readonly PlannedStage[] {
  const result: PlannedStage[] = [];
  for (const each of stages) {
    const at = result.findLastIndex((before) => !canMoveBefore(each, before)) + 1;
    result.splice(at, 0, each);
  }
  return result;
}

function canMoveBefore({ name, argument }: PlannedStage, before: PlannedStage): boolean {
  if (before.name !== "$lookup") return false;
  if (name === "$skip" || name === "$limit") return true;
  if (name !== "$sort" || !isDocument(argument)) return false;
  return [...argument].every(([path, direction]) => {
    return !isDocument(direction) && before.stage?.passes?.(topLevelFieldName(path)) === true;
  });
}
