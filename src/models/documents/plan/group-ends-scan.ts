/**
 * Serves a $sort and a $group with $first or $last from the index that has the sort's order. After
 * one match, the scan seeks past the other entries with the same keys up to the group's field.
 */
import type { GroupEnds } from "../../../mql/pipeline/group-ends.ts";
import type { PausableIterable } from "../../../mql/steps.ts";
import type { ChosenQueryPlan } from "./choose-plan.ts";
import { scanWithSeeks } from "./distinct-scan.ts";
import type { DistinctPlan } from "./distinct-scan.ts";
import { prefixEnd } from "./key-ranges.ts";
import { entryFieldOffsets } from "./read-entries.ts";
import type { ScanContext } from "./scan.ts";

/** Returns undefined if all documents of the plan must be read. */
export function planGroupEndsScan(
  { read }: ChosenQueryPlan,
  { path: field, isLast }: GroupEnds,
): DistinctPlan | undefined {
  // A path has an order only without a collation or truncated keys, so equal keys are equal values.
  if (read.kind !== "path" || read.path.order === undefined) return undefined;
  const { path } = read;
  const at = path.fields.findIndex((each) => each.path === field);
  if (path.rules === undefined || path.hasDoubles || at < 0) return undefined;
  if (!isLast) return { path, at };
  // The last documents are read backwards, which is right only if each group is read once.
  const isOneRun = at === 0 || (at <= path.pointFields && path.ranges.length === 1);
  const order = path.order === "forward" ? "reverse" : "forward";
  return isOneRun ? { path: { ...path, order }, at } : undefined;
}

export function scanGroupEnds(
  { path, at }: DistinctPlan,
  scan: ScanContext,
): PausableIterable<Buffer> {
  return scanWithSeeks(path, scan, {
    after: (row) => {
      const prefix = row.slice(0, entryFieldOffsets(row, path)[at + 1]);
      return path.order === "reverse" ? prefix : prefixEnd(prefix);
    },
  });
}
