/**
 * Hashes a bounded range of rows, starting at a given key. On replicas with equal rows, the range
 * ends at the same key.
 */
import { createHash } from "node:crypto";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";

/**
 * These limits keep the time for hashing one range, which blocks the event loop, at about 10 ms.
 */
const ROWS_MAX = 4_000;
const BYTES_MAX = 1024 * 1024;

export interface RangeHash {
  readonly hash: string;
  readonly rows: number;
  /** The first key of the next range; absent after the last row. */
  readonly next?: Key;
}

/**
 * Hashes the rows from `start` until ROWS_MAX or BYTES_MAX is reached. Throws CORRUPTION when a row
 * cannot be read.
 */
export function hashRange(view: ReadView, start: Key): RangeHash {
  const hash = createHash("sha256");
  let rows = 0;
  let bytes = 0;
  for (const [key, value] of view.range(start, undefined)) {
    if (rows >= ROWS_MAX || bytes >= BYTES_MAX) {
      // Include the next key in the hash, so that an extra row between two ranges is detected.
      return { hash: hash.update(key, "latin1").digest("hex"), rows, next: key };
    }
    hash.update(`${key.length} ${value.length} ${key}`, "latin1").update(value);
    rows++;
    bytes += key.length + value.length;
  }
  return { hash: hash.digest("hex"), rows };
}
