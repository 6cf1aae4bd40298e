/** Estimates the average time to live of a namespace's keys, for statistics. */
import { encodeKeyU48 } from "../../base/key.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import type { KeyOperationContext } from "./keys.ts";
import { expiryPrefix, expiryPrefixEnd, decodeExpiryRowKey } from "./rows.ts";

/** The number of keys sampled from each end of the expiry index. */
const SAMPLE_KEYS = 500;

/**
 * Returns the average time to live in ms of the keys that have an expiry, or 0 if there are none.
 * With many keys, the result is estimated from the keys that expire first and last.
 */
export function averageTtlMs(view: ReadView, { space, now }: KeyOperationContext): number {
  let sum = 0;
  let count = 0;
  for (const reverse of [false, true]) {
    // Many deleted rows end the sample early. Later calls skip those rows.
    const scan = new TombstoneLimitedScan(
      expiryPrefix + encodeKeyU48(now),
      expiryPrefixEnd,
      reverse,
    );
    for (const [key] of scan.rows(view, SAMPLE_KEYS)) {
      const { at, namespaceId } = decodeExpiryRowKey(key);
      if (namespaceId !== space.namespaceId) continue;
      sum += at - now;
      count++;
    }
  }
  return count === 0 ? 0 : Math.round(sum / count);
}
