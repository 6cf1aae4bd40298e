/** A row whose value lies in a buffer that the next read of its tree overwrites. */
import { allocateBuffer } from "../base/allocate.ts";
import type { Key } from "../base/key.ts";
import type { Row } from "./base-tree.ts";

export function createBorrowedRow(key: Key, value: Uint8Array): Row {
  return [key, value, true] as unknown as Row;
}

/** Returns a row that the caller may keep. It is copied if its value is in a reused read buffer. */
export function copyRowIfBorrowed(row: Row): Row {
  if (row.length === 2) return row;
  const copy = allocateBuffer(row[1].length);
  copy.set(row[1]);
  return [row[0], copy];
}
