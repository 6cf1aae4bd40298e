import assert from "node:assert/strict";
import { test } from "node:test";
import { LargeMap } from "../../../base/large-map.ts";
import { unlimitedMemoryAccount } from "../../memory-account.ts";
import { runWithoutPausing } from "./pacer.ts";
import { SeriesGroupingTable } from "./series-grouping-table.ts";

test("SeriesGroupingTable groups series by name and tags, and treats a missing tag as empty", () => {
  const table = new SeriesGroupingTable(5, unlimitedMemoryAccount);
  table.add("m", [
    ["host", "b"],
    ["zone", "1"],
  ]);
  table.add("m", [["host", "a"]]);
  table.add("a", [["host", "b"]]);
  table.add("m", [["zone", "2"]]);
  table.add("m", [["host", "b"]]);
  const { places, starts } = runWithoutPausing(table.group(["host"], true));
  const groups = Array.from(starts.subarray(0, -1), (start, at) => [
    ...places.subarray(start, starts[at + 1]),
  ]);
  assert.deepEqual(groups, [[2], [3], [1], [4, 0]]);
  assert.deepEqual(
    [table.nameOf(2), table.tagsOf(0)],
    [
      "a",
      [
        ["host", "b"],
        ["zone", "1"],
      ],
    ],
  );
});

test("SeriesGroupingTable spreads many values over maps that grow quickly", (t) => {
  const count = 40_000;
  const table = new SeriesGroupingTable(2 * count, unlimitedMemoryAccount);
  const { mock } = t.mock.method(LargeMap.prototype, "add");
  for (let n = 0; n < 2 * count; n++) table.add("m", [["host", `h${n % count}`]]);
  assert.equal(mock.callCount(), count + 1);
  const { starts } = runWithoutPausing(table.group(["host"], false));
  assert.deepEqual(
    starts,
    Uint32Array.from({ length: count + 1 }, (_, n) => 2 * n),
  );
});
