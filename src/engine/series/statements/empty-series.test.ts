import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

const WEEK_NS = 7 * 86_400 * 1e9;

for (const statement of ["DROP SHARD 1", "DELETE FROM m WHERE time < 1"]) {
  test(`${statement} pauses while it checks series that have later points`, async (t) => {
    const lines = [0, WEEK_NS].flatMap((time) => {
      return Array.from({ length: 1000 }, (_, n) => `m,h=${n} v=1 ${time}`);
    });
    const { ask, models, clock } = await openQueryFixture([...lines, "m,h=old v=1 0"].join("\n"));
    const find = models.own.findEmptySeries.bind(models.own);
    let inThisTurn = 0;
    let most = 0;
    t.mock.method(models.own, "findEmptySeries", (request: Parameters<typeof find>[0]) => {
      clock.soon(() => (inThisTurn = 0));
      most = Math.max(most, (inThisTurn += request.seriesIds.length));
      return find(request);
    });
    assert.equal(await ask(statement), "");
    assert.equal(most, 256);
    assert.match(await ask("SHOW SERIES EXACT CARDINALITY"), /\[\[1000\]\]/);
  });
}
