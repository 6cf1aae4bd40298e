import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

test("write() distinguishes a repeated timestamp from one with another digit or length", async () => {
  const same = "1111111111111111111";
  const times = [...same].flatMap((_, at) => {
    return [same, same, `${same.slice(0, at)}2${same.slice(at + 1)}`, same.slice(at)];
  });
  const lines = times.map((time, n) => `m,n=${n} v=${n}i ${time}`).join("\n");
  const { ask, write } = await openQueryFixture(lines);
  // Now the series and shard groups are known, so the fast parser reads every line.
  await write(lines);
  const rows = (await ask("SELECT v FROM m")).match(/\[\d+,\d+\]/g);
  assert.deepEqual(rows?.toSorted(), times.map((time, n) => `[${time},${n}]`).toSorted());
});
