import assert from "node:assert/strict";
import { test } from "node:test";
import { repeatToDirectWriteSize, SeriesShards } from "../../../../test/support/sharded-series.ts";

test("CachedLineParser parses lines whose metadata it has loaded, and declines all others", async (t) => {
  const series = await SeriesShards.start(t, { count: 2 });
  const taught = repeatToDirectWriteSize("m,host=a v=1,w=2i 10\nm,host=b\\ c v=1 10");
  for (const [line, isKnown] of [
    ["m,host=a w=3i,v=4 11", true],
    ["m,host=b\\ c w=5i 12", true],
    ["m,host=d v=1 10", false],
    ["m,host=a x=1 10", false],
    ["m,host=a w=1.5 10", false],
    ["m,host=a v=1 700000", false],
    ["n,host=a v=1 10", false],
  ] as const) {
    assert.ok(await series.warmUp(taught));
    assert.equal(await series.usesOutbox(taught + line), !isKnown, line);
  }
  assert.deepEqual(await series.ask("SELECT v, w FROM m WHERE time > 10s AND time < 1d"), [
    "11 4 3",
    "12 - 5",
  ]);
});
