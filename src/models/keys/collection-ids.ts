/**
 * Ids of collections: time u48, 4 random bytes, counter u16. They need no shared counter, on which
 * transactions would conflict, and stay unique when a key moves to another shard. With the time
 * first, the rows of new keys lie together.
 */
import { keyFromBytes, encodeKeyU16, encodeKeyU48 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";

export function createCollectionIdGenerator(clock: Pick<Clock, "now">, random: Random): () => Key {
  let start = "";
  let count = 0;
  return () => {
    const counter = count++ % 0x10000;
    if (counter === 0) start = encodeKeyU48(clock.now()) + keyFromBytes(random.bytes(4));
    return start + encodeKeyU16(counter);
  };
}
