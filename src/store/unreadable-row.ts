/**
 * Represents a damaged row in a scan. It throws only when its value is accessed, because a newer
 * layer may override the row and the scan should be able to continue.
 */
import type { Key } from "../base/key.ts";
import type { Row } from "./base-tree.ts";

const noBytes = new Uint8Array(0);

/** Returns a row whose value throws the result of `error()` when it is accessed. */
export function createUnreadableRow(key: Key, error: () => unknown): Row {
  const row: [Key, Uint8Array] = [key, noBytes];
  return Object.defineProperty(row, 1, {
    get: () => {
      throw error();
    },
  });
}
