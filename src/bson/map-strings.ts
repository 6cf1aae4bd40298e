/** Converts the strings inside a value, for example to their collation keys. */
import { isArray, isDocument } from "./types.ts";
import type { BsonValue } from "./types.ts";

/** Returns a copy of the value with its strings converted at any depth. Field names are kept. */
export function mapStrings(value: BsonValue, convert: (text: string) => string): BsonValue {
  if (typeof value === "string") return convert(value);
  if (isArray(value)) return value.map((each) => mapStrings(each, convert));
  if (!isDocument(value)) return value;
  return new Map([...value].map(([name, each]) => [name, mapStrings(each, convert)]));
}
