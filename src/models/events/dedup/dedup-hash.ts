/**
 * Computes the two hashes under which the dedup index stores an id. Each mixes the topic's number
 * with a hash of the id's bytes, so that every input bit affects every output bit. The index uses
 * the top bits of the first hash to choose a table slot, a page or a filter block.
 *
 * For a given topic, each function is one-to-one (except for the value 0, see primaryDedupHash()),
 * so mixing adds no collisions.
 */

/** Spreads every bit over the word: two rounds of xor-shift and multiply. */
function scrambleBits(hash: number): number {
  let h = Math.imul(hash ^ (hash >>> 16), 0x7feb352d);
  h = Math.imul(h ^ (h >>> 15), 0x846ca68b);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Returns the first hash, in 1 … 2^32-1. It is never 0, which marks an empty table slot. */
export function primaryDedupHash(topicId: number, hash1: number): number {
  const mixed = scrambleBits(hash1 ^ Math.imul(topicId + 1, 0x9e3779b1));
  return mixed === 0 ? 1 : mixed;
}

/**
 * Derives the first hash for the second and later events with the same id. These events are indexed
 * under a separate hash, so that a duplicate check sees only the first event, however often the id
 * was repeated.
 */
export function primaryHashOfRepeatedId(hash1: number): number {
  const mixed = scrambleBits(hash1 ^ 0x27d4eb2f);
  return mixed === 0 ? 1 : mixed;
}

/** Returns the second hash, in 0 … 2^32-1. */
export function secondaryDedupHash(topicId: number, hash2: number): number {
  return scrambleBits(hash2 ^ Math.imul(topicId + 1, 0xc2b2ae35));
}
