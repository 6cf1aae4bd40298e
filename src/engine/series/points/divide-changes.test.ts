import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { SlotMap } from "../../../cluster/slot-map.ts";
import { splitDeleteByShard, splitOutboxByShard, batchPointRemovals } from "./divide-changes.ts";

const one = new SlotMap();
const moving = one.towards(one.evenlyOver([0, 1]));
const seriesIds = Uint32Array.of(1, 2, 3, 4);

test("splitOutboxByShard() and splitDeleteByShard() send a moving series to both of its shards", () => {
  for (const [map, expected] of [
    [one, ["1,2,3,4"]],
    [moving, ["1,2,3,4", "1,3"]],
    [moving.settled(), ["2,4", "1,3"]],
  ] as const) {
    const drops = splitOutboxByShard(
      [["k", { kind: "drop", dropped: { policyIds: [1], seriesIds } }]],
      map,
    );
    const dropped = [...drops.values()]
      .flat()
      .map(([, entry]) => entry.kind === "drop" && String(entry.dropped.seriesIds));
    assert.deepEqual(dropped, expected);
    const deletes = finishSteps(
      splitDeleteByShard({ policyId: 1, seriesIds, from: 0n, to: 1n }, map),
    );
    assert.deepEqual(
      deletes.map(([, part]) => String(part.seriesIds)),
      expected,
    );
  }
});

test("batchPointRemovals() bounds the points of a list", () => {
  const times = new Set(Array.from({ length: 15_000 }, (_, time) => BigInt(time)));
  const points = {
    policyId: 1,
    measurementId: 1,
    times: new Map([
      [1, times],
      [2, times],
    ]),
  };
  const sizes = Array.from(
    batchPointRemovals(points),
    (list) => list.flatMap((each) => each.seriesIds).length,
  );
  assert.deepEqual(sizes, [20_000, 10_000]);
});
