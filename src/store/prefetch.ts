/**
 * A flush visits rows in key order, which is a random order in memory, so most of its time would be
 * cache misses. The processor overlaps misses only if the loads are close together. JavaScript has
 * no prefetch instruction: a short loop reads one word of each of the next rows instead.
 */

export const PREFETCH_ROWS = 64;

/** Takes what such a loop has read, so that the compiler does not remove the loop. */
export const prefetched = { sum: 0 };
