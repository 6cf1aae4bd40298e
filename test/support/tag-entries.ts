/** Collects the entries of a tag, so that tests can compare whole values. */
import type { TagEntries } from "../../src/models/series/index/tag-entries.ts";

/** Returns each value with its sorted ids. A value appears twice if its entries are not adjacent. */
export function groupTagEntries(entries: TagEntries): [value: string, ids: number[]][] {
  const groups: [string, number[]][] = [];
  for (const entry of entries) {
    if (entry === undefined) continue;
    const last = groups.at(-1);
    if (last?.[0] === entry.value) last[1].push(...entry.series());
    else groups.push([entry.value, [...entry.series()]]);
  }
  return groups.map(([value, ids]) => [value, ids.toSorted((a, b) => a - b)]);
}
