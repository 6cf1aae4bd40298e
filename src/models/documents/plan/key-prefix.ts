/**
 * Encodes only the start of a large value's key. An index stores no more than that, and encoding
 * the whole value during planning would block the event loop.
 */
import type { Key } from "../../../base/key.ts";
import { isDocumentOrArray } from "../../../bson/compare.ts";
import {
  orderedKeyOfField,
  orderedKeyOfContainer,
  encodeOrderedKey,
} from "../../../bson/ordered-key.ts";
import type { BsonValue } from "../../../bson/types.ts";

/** Returns encodeOrderedKey(value).slice(0, length) without computing the whole key. */
export function orderedKeyPrefix(value: BsonValue, length: number): Key {
  if (!isDocumentOrArray(value)) {
    return encodeOrderedKey(typeof value === "string" ? value.slice(0, length) : value).slice(
      0,
      length,
    );
  }
  let parts = "";
  for (const [name, each] of value.entries()) {
    if (parts.length >= length) break;
    const key = orderedKeyPrefix(each, length - parts.length);
    parts += typeof name === "string" ? orderedKeyOfField(name, key) : key;
  }
  return orderedKeyOfContainer(value, [parts]).slice(0, length);
}
