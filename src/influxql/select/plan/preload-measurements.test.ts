import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { executeSelect } from "../../execute-select.ts";

for (const query of ["SELECT v FROM /m/", "SELECT sum(v) FROM (SELECT v FROM /m/)"]) {
  test(`${query} pauses between the lookups of its measurements`, async (t) => {
    const lines = Array.from({ length: 100 }, (_, n) => `m${n},h=a v=1 0`).join("\n");
    // Each lookup takes a millisecond.
    const lookups = (): number => tagKeys.mock.callCount() + seriesOf.mock.callCount();
    const pausedAt = [0];
    const pause = async (): Promise<void> => void pausedAt.push(lookups());
    const { ask, models } = await openQueryFixture(lines, (statement, context) => {
      return executeSelect(statement, { ...context, clock: lookups, pause });
    });
    const tagKeys = t.mock.method(models.index, "tagKeys");
    const seriesOf = t.mock.method(models.index, "seriesOf");
    assert.match(await ask(query), /m99/);
    assert.equal(lookups(), 200);
    assert.ok(pausedAt.every((at, n) => (pausedAt[n + 1] ?? 200) - at <= 10));
  });
}
