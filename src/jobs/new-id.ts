/** Generates random ids. */
import { RealRandom } from "../ports/real-random.ts";

const ID_BYTES = 12;
const random = new RealRandom();
/** Random bytes for many ids. A system call for each id would cost more than publishing the job. */
const pool = { bytes: Buffer.alloc(0), used: 0 };

export function newId(): string {
  if (pool.used === pool.bytes.length) {
    pool.bytes = Buffer.from(random.bytes(256 * ID_BYTES));
    pool.used = 0;
  }
  pool.used += ID_BYTES;
  return pool.bytes.toString("hex", pool.used - ID_BYTES, pool.used);
}
