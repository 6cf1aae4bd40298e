/** Implements RANDOMKEY. */
import { encodeKeyU8 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Random } from "../../ports/random.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { RowKeyRange } from "../../store/range-tombstones.ts";
import { rangeWithStops, TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";
import { expiryFromHeader, keyNameFromHeader } from "./header.ts";
import { countKeys } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import type { Keyspace } from "./rows.ts";

/** The number of consecutive keys from which randomKey() picks uniformly. */
const EVEN_DRAW_KEYS = 256;

/**
 * Returns a random unexpired key, or undefined if there is none. The choice is uniform in a small
 * namespace. In a large one, the key is picked near a random position between the first and last
 * key.
 */
export function* randomKey(
  view: ReadView,
  keys: KeyOperationContext,
  random: Random,
): Steps<Key | undefined> {
  const count = countKeys(view, keys.space);
  if (count === 0) return undefined;
  const from = count <= EVEN_DRAW_KEYS ? "" : yield* randomCursor(view, keys.space, random);
  const { headers, headersEnd } = keys.space;
  const start = headers + from;
  let some = yield* liveKeysIn(view, keys, { start, end: headersEnd });
  if (some.length === 0) some = yield* liveKeysIn(view, keys, { start: headers, end: start });
  return some[random.below(Math.max(1, some.length))];
}

/**
 * Returns the unexpired keys among the first EVEN_DRAW_KEYS of the range. If all of them have
 * expired, it returns the next unexpired key, so an empty result means that the range has none.
 */
function* liveKeysIn(
  view: ReadView,
  { space, now }: KeyOperationContext,
  range: RowKeyRange,
): Steps<Key[]> {
  const meter = new StepMeter();
  const found: Key[] = [];
  let seen = 0;
  for (const item of rangeWithStops(view, range)) {
    if (item !== undefined) {
      const [row, value] = item;
      const expiry = expiryFromHeader(value);
      if (expiry === 0 || expiry > now)
        found.push(keyNameFromHeader(row.slice(space.headers.length), value));
      if (++seen >= EVEN_DRAW_KEYS && found.length > 0) break;
    }
    if (meter.add(item?.[1].length ?? 0)) yield;
  }
  return found;
}

/** Returns a random scan cursor between the first and last key. */
function* randomCursor(view: ReadView, space: Keyspace, random: Random): Steps<Key> {
  const { headers, headersEnd } = space;
  const first = yield* new TombstoneLimitedScan(headers, headersEnd).firstRow(view);
  const last = yield* new TombstoneLimitedScan(headers, headersEnd, true).firstRow(view);
  if (first === undefined || last === undefined) return "";
  const low = first[0].slice(headers.length);
  const high = last[0].slice(headers.length);
  let same = 0;
  while (same < low.length && low[same] === high[same]) same++;
  const lowest = low.length > same ? low.charCodeAt(same) : 0;
  const highest = high.length > same ? high.charCodeAt(same) : 0xff;
  let position = low.slice(0, same) + encodeKeyU8(lowest + random.below(highest - lowest + 1));
  // Draw further bytes from the range that real keys use, which always includes the digits.
  for (let index = same + 1; index < Math.min(low.length, high.length, same + 9); index++) {
    const a = Math.min(low.charCodeAt(index), high.charCodeAt(index), 0x30);
    const b = Math.max(low.charCodeAt(index), high.charCodeAt(index), 0x39);
    position += encodeKeyU8(a + random.below(b - a + 1));
  }
  return position;
}
