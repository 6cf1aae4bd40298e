/** The beginning of a large value's key. An index has no more, and the planner cannot pause. */
import type { Key } from "../../../base/key.ts";
import { isNested } from "../../../bson/compare.ts";
import { fieldKey, nestedKey, orderedKey } from "../../../bson/ordered-key.ts";
import type { BsonValue } from "../../../bson/types.ts";

/** The same as orderedKey(value).slice(0, length). */
export function keyPrefix(value: BsonValue, length: number): Key {
  if (!isNested(value)) {
    return orderedKey(typeof value === "string" ? value.slice(0, length) : value).slice(0, length);
  }
  let parts = "";
  for (const [name, each] of value.entries()) {
    if (parts.length >= length) break;
    const key = keyPrefix(each, length - parts.length);
    parts += typeof name === "string" ? fieldKey(name, key) : key;
  }
  return nestedKey(value, [parts]).slice(0, length);
}
