/** Detects whether an update has left the indexed fields unchanged. */
import { findElement } from "../../../bson/read.ts";

/** Returns a function that compares two documents bytewise on the top-level fields of `paths`. */
export function createFieldsEqualPredicate(
  paths: readonly string[],
): (a: Buffer, b: Buffer) => boolean {
  if (paths.some((path) => path.includes("$**"))) return () => false;
  const names = [...new Set(paths.map((path) => path.split(".", 1)[0] as string))];
  const encoded = names.map((name) => Buffer.from(name, "utf8"));
  return (a, b) => encoded.every((name) => bytesOf(a, name).equals(bytesOf(b, name)));
}

const missing = Buffer.alloc(0);

/**
 * Returns the bytes of a field, including its type and name. If the name is repeated, the result
 * spans from its first to its last occurrence.
 */
function bytesOf(document: Buffer, name: Buffer): Buffer {
  const found = findElement(document, 0, name);
  if (found === undefined) return missing;
  let { end } = found;
  const start = found.nameAt - 1;
  while (found.next()) if (found.isNamed(name)) end = found.end;
  return document.subarray(start, end);
}
