import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { SlotMap } from "../../../cluster/slot-map.ts";
import {
  splitDeleteByShard,
  splitOutboxByShard,
  batchPointRemovals,
  limitDeleteSize,
  TAGGED_SERIES_MAX,
} from "./divide-changes.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import type { FieldCondition } from "./point-store.ts";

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

test("a delete sends only the tags that its condition reads, for a bounded number of series", () => {
  const tagsSent = (text: string) => {
    const [statement] = parseQuery(`DELETE FROM m WHERE ${text}`);
    assert.ok(statement?.kind === "delete" && statement.condition !== undefined);
    const where = {
      measurementId: 1,
      condition: statement.condition,
      fields: [{ name: "v" } as FieldCondition["fields"][number]],
      tags: { get: () => Object.entries({ dc: "a", host: "b", v: "c" }) },
    };
    const many = Uint32Array.from({ length: TAGGED_SERIES_MAX + 1 }, (_, i) => i + 1);
    const parts = limitDeleteSize({ policyId: 1, seriesIds: many, from: 0n, to: 1n, where });
    return Array.from(parts, (part) => {
      const tags = finishSteps(splitDeleteByShard(part, one))[0]?.[1].where?.tags;
      assert.ok(tags instanceof Map);
      return `${tags.size} ${[...tags.values()][0] ?? ""}`;
    });
  };
  assert.deepEqual(tagsSent("v > 1"), ["0 "]);
  assert.deepEqual(tagsSent("v > 1 OR (dc = 'a')"), [`${TAGGED_SERIES_MAX} dc,a`, "1 dc,a"]);
  assert.deepEqual(tagsSent("v > 1 OR v::tag = 'c'"), [`${TAGGED_SERIES_MAX} v,c`, "1 v,c"]);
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
