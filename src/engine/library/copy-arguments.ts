/** Copies the arguments of a call that has to wait, because its caller may reuse them at once. */
import { types } from "node:util";
import { isBytes } from "../../base/any-realm.ts";

/** This is deeper than any valid argument, and ends the copy of a cycle. */
const DEPTH_MAX = 8;

/** Copies bytes, dates, arrays and plain objects. Other objects, such as signals, are shared. */
export function copyArguments<Args extends readonly unknown[]>(args: Args): Args {
  return copyOf(args, 0) as Args;
}

function copyOf(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null || depth > DEPTH_MAX) return value;
  if (isBytes(value)) return Buffer.from(value);
  if (Array.isArray(value)) return value.map((each) => copyOf(each, depth + 1));
  if (types.isDate(value)) return new Date(value);
  const prototype = Reflect.getPrototypeOf(value);
  if (prototype !== null && Reflect.getPrototypeOf(prototype) !== null) return value;
  const fields = Object.entries(value).map(([name, each]) => [name, copyOf(each, depth + 1)]);
  return Object.fromEntries(fields);
}
