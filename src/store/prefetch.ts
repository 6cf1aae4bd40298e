/**
 * A flush visits rows in key order, which is a random order in memory, so most of its time would be
 * cache misses. The processor overlaps misses only if the loads are close together. JavaScript has
 * no prefetch instruction: a short loop reads one word of each of the next rows instead.
 */

export const PREFETCH_ROWS = 64;

/**
 * Prefetch loops store their result here, so that the compiler does not remove them as dead code.
 */
export const prefetchSink = { sum: 0 };
