/** Applies SLIMIT and SOFFSET to the series of a SELECT. */
import { compareKeys } from "../../../base/key.ts";
import type { SelectStatement } from "../../ast.ts";
import { sequentialIndexes, stableSortIndexes } from "../../functions/stable-sort.ts";
import { ScopedMemoryAccount } from "../../memory-account.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { ResultGroup } from "./groups.ts";
import type { RandomAccessList } from "./list.ts";
import { selectByIndexes } from "./list.ts";
import { endsStep } from "./pacer.ts";
import type { PausableWork } from "./pacer.ts";

const GROUPS_PER_STEP = 256;
/** The estimated memory overhead of a sort key, excluding its characters. */
const KEY_BYTES = 40;

/**
 * Series are counted per measurement, whether or not they have rows, and the remaining series keep
 * their order. As in InfluxDB 1.x, SOFFSET without SLIMIT returns no series.
 */
export function* limitSeries(
  groups: RandomAccessList<ResultGroup>,
  { slimit, soffset }: SelectStatement,
  memory: MemoryAccount,
): PausableWork<RandomAccessList<ResultGroup>> {
  if (slimit === 0 && soffset === 0) return groups;
  const names: string[] = [];
  const keys: string[] = [];
  const part = new ScopedMemoryAccount(memory);
  for (const group of groups) {
    const key = countingKey(group);
    part.hold(KEY_BYTES + key.length);
    names.push(group.name);
    keys.push(key);
    if (keys.length % GROUPS_PER_STEP === 0) yield;
  }
  const order = yield* stableSortIndexes(sequentialIndexes(keys), (a, b) =>
    compareKeys(keys[a] ?? "", keys[b] ?? ""),
  );
  const counts = new Map<string, number>();
  const kept: number[] = [];
  for (let at = 0; at < order.length; at++) {
    if (endsStep(at)) yield;
    const index = order[at] ?? 0;
    const name = names[index] ?? "";
    const count = counts.get(name) ?? 0;
    counts.set(name, count + 1);
    if (count >= soffset && count < soffset + slimit) kept.push(index);
  }
  part.end();
  return selectByIndexes(groups, Uint32Array.from(kept).sort());
}

/**
 * Returns the key by which InfluxDB 1.x orders series for SLIMIT: the tag names, then the values.
 */
function countingKey({ tags }: ResultGroup): string {
  const present = tags
    .filter(([, value]) => value !== "")
    .toSorted(([a], [b]) => compareKeys(a, b));
  return [...present.map(([name]) => name), ...present.map(([, value]) => value)].join("|");
}
