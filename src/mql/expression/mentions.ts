/** Which variables the text of an expression or a pipeline may read. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

/** Whether a variable of these names may be used in a value. */
export function mentions(value: BsonValue, names: readonly string[]): boolean {
  if (typeof value === "string") return names.some((name) => value.startsWith(`$$${name}`));
  if (isArray(value)) return value.some((each) => mentions(each, names));
  return isDocument(value) && [...value.values()].some((each) => mentions(each, names));
}
