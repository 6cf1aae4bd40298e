/** The rows that move with a namespace's slot. Their keys begin with a prefix and its id. */
import { must } from "../../base/assert.ts";
import { keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { homeBatchRowPrefix } from "../../models/events/topics/rows.ts";
import { allZMapRowsRange } from "../../models/zmap/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";

const ID_BYTES = 4;
const prefixes: readonly Key[] = [homeBatchRowPrefix, allZMapRowsRange.start].sort();

export const homeRowRanges = prefixes.map((start) => [start, must(keyAfterPrefix(start))] as const);

/** The rows of one namespace under one prefix. */
export interface HomeRows {
  readonly namespaceId: number;
  readonly start: Key;
  readonly end: Key;
}

/** Returns undefined for a row of any other kind. */
export function homeRowsAround(row: Key): HomeRows | undefined {
  const prefix = prefixes.find((each) => row.startsWith(each));
  if (prefix === undefined || row.length < prefix.length + ID_BYTES) return undefined;
  const start = row.slice(0, prefix.length + ID_BYTES);
  return { namespaceId: readKeyU32(row, prefix.length), start, end: must(keyAfterPrefix(start)) };
}

export function firstHomeRows(view: ReadView, from: Key = ""): HomeRows | undefined {
  for (const [start, end] of homeRowRanges) {
    if (from >= end) continue;
    const [first] = view.range(from > start ? from : start, end, { limit: 1 });
    if (first !== undefined) return homeRowsAround(first[0]);
  }
  return undefined;
}
