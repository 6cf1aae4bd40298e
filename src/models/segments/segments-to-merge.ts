/**
 * Chooses the index segments to merge, using size tiers. The sizes in one tier are within a factor
 * of `count`. When a tier has `count` segments, they merge into one segment of the next tier, so an
 * entry is rewritten about once each time the index grows by that factor.
 *
 * Returns the segments of the smallest full tier and of all smaller tiers, or an empty array if no
 * tier is full.
 */
export function selectSegmentsToMerge<Segment>(
  segments: readonly Segment[],
  count: number,
  sizeOf: (segment: Segment) => number,
): readonly Segment[] {
  const classes = segments.map((one) => Math.floor(Math.log2(sizeOf(one)) / Math.log2(count)));
  const ascending = [...classes].sort((a, b) => a - b);
  const chosen = ascending.find((size, index) => ascending[index + count - 1] === size);
  if (chosen === undefined) return [];
  return segments.filter((_, index) => (classes[index] as number) <= chosen);
}
