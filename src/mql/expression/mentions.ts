/** Detects references to variables in an uncompiled expression or pipeline. */
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";

/**
 * Returns whether `value` may refer to one of the named variables. False positives are possible.
 */
export function mentionsVariable(value: BsonValue, names: readonly string[]): boolean {
  if (typeof value === "string") return names.some((name) => value.startsWith(`$$${name}`));
  if (isArray(value)) return value.some((each) => mentionsVariable(each, names));
  return isDocument(value) && [...value.values()].some((each) => mentionsVariable(each, names));
}
