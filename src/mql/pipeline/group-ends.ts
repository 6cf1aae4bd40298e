/** Recognizes a $group that needs only the first, or only the last, document of each group. */
import { isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

export interface GroupEnds {
  /** The field by which the documents are grouped. */
  readonly path: string;
  readonly isLast: boolean;
}

export function groupEndsOf(
  stage: { readonly name: string; readonly argument: BsonValue } | undefined,
): GroupEnds | undefined {
  if (stage?.name !== "$group" || !isDocument(stage.argument)) return undefined;
  const id = stage.argument.get("_id");
  if (typeof id !== "string" || !/^\$[^$]/.test(id)) return undefined;
  const accumulators = [...stage.argument].flatMap(([name, value]) => {
    return name !== "_id" && isDocument(value) ? [...value.keys()] : [];
  });
  const [kind = "$first"] = accumulators;
  if (kind !== "$first" && kind !== "$last") return undefined;
  if (accumulators.some((each) => each !== kind)) return undefined;
  return { path: id.slice(1), isLast: kind === "$last" };
}
