/** The hash of the rows from a key on. Replicas with equal rows end at the same key. */
import { createHash } from "node:crypto";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";

/** A range is hashed in one turn of the event loop: about 10 ms. */
const ROWS_MAX = 4_000;
const BYTES_MAX = 1024 * 1024;

export interface RangeHash {
  readonly hash: string;
  readonly rows: number;
  /** The first key of the next range; absent after the last row. */
  readonly next?: Key;
}

/** Throws CORRUPTION when a row cannot be read. */
export function hashRange(view: ReadView, start: Key): RangeHash {
  const hash = createHash("sha256");
  let rows = 0;
  let bytes = 0;
  for (const [key, value] of view.range(start, undefined)) {
    if (rows >= ROWS_MAX || bytes >= BYTES_MAX) {
      // With the next key, so that a row between two ranges cannot hide.
      return { hash: hash.update(key, "latin1").digest("hex"), rows, next: key };
    }
    hash.update(`${key.length} ${value.length} ${key}`, "latin1").update(value);
    rows++;
    bytes += key.length + value.length;
  }
  return { hash: hash.digest("hex"), rows };
}
