/**
 * Copies selected top-level fields of an encoded document. This is the fast path for the most
 * common $project.
 */
import { ElementCursor } from "../../bson/read.ts";

/** With more names than this, a linear search is slower than a set lookup. */
export const PICKED_FIELDS_MAX = 12;

export function createFieldPicker(names: Iterable<string>): (bytes: Buffer) => Buffer {
  const keys = [...names].map((name) => Buffer.from(name, "utf8"));
  /** The start and end offsets of the fields found in the current document. */
  const ranges: number[] = new Array(2 * keys.length).fill(0);
  return (bytes) => {
    const elements = new ElementCursor(bytes);
    let found = 0;
    let size = 5;
    while (found < keys.length && elements.next()) {
      if (!keys.some((key) => elements.isNamed(key))) continue;
      ranges[2 * found] = elements.nameAt - 1;
      ranges[2 * found + 1] = elements.end;
      size += elements.end - elements.nameAt + 1;
      found++;
    }
    const result = Buffer.allocUnsafe(size);
    result.writeInt32LE(size, 0);
    let at = 4;
    for (let each = 0; each < found; each++) {
      at += bytes.copy(result, at, ranges[2 * each], ranges[2 * each + 1]);
    }
    result[at] = 0;
    return result;
  };
}
