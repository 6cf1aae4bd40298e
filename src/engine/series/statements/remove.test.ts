import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture, testQueryResults } from "../../../../test/support/query-fixture.ts";
import { WriteDraft } from "../../../shard/write-draft.ts";

const lines = ["m,h=a v=1 1", "m,h=b v=2 1", "n,h=a v=3 1", "o v=4 1"].join("\n");
const keys = (...all: readonly string[]): string =>
  `"series":[{"columns":["key"],"values":[${all.map((key) => `["${key}"]`).join(",")}]}]`;

testQueryResults("deletes", lines, [
  ["DROP SERIES FROM m WHERE h = 'a'", ""],
  ["SHOW SERIES", keys("m,h=b", "n,h=a", "o")],
  ["SELECT v FROM m", '"series":[{"name":"m","columns":["time","v"],"values":[[1,2]]}]'],
  ["DELETE WHERE h = 'a'", ""],
  ["SHOW SERIES", keys("m,h=b", "o")],
  [
    "DROP SERIES FROM m WHERE v > 1",
    '"error":"shard 1: fields not supported in WHERE clause during deletion"',
  ],
  [
    "DROP SERIES FROM m WHERE time > 1",
    `"error":"DROP SERIES doesn't support time in WHERE clause"`,
  ],
  ["DROP MEASUREMENT o", ""],
  ["DROP MEASUREMENT o", ""],
  ["SHOW MEASUREMENTS", '"series":[{"name":"measurements","columns":["name"],"values":[["m"]]}]'],
  ["DROP SHARD 99", ""],
  ["SELECT v FROM o", '"messages":[{"level":"info","text":"there is no measurement o"}]'],
]);

for (const isDisturbed of [false, true]) {
  test(`DROP SERIES drafts the tag blocks of many series, disturbed: ${isDisturbed}`, async (t) => {
    const many = Array.from({ length: 3_000 }, (_, n) => `m,dc=d${n % 10},h=h${n} v=1 1`);
    const { ask, shard, write } = await openQueryFixture(many.join("\n"));
    const build = shard.drafts.build.bind(shard.drafts);
    t.mock.method(shard.drafts, "build", async (steps: Parameters<typeof build>[0]) => {
      const drafted = await build(steps);
      if (isDisturbed) await ask("DROP SERIES FROM m WHERE h = 'h2' OR h = 'h11'");
      return drafted;
    });
    const applied = t.mock.method(WriteDraft.prototype, "applyTo");
    assert.doesNotMatch(await ask("DROP SERIES FROM m WHERE dc = 'd1'"), /error/);
    assert.deepEqual(
      applied.mock.calls.map(({ result }) => result),
      [!isDisturbed],
    );
    const left = isDisturbed ? 2_699 : 2_700;
    const listed = async () => (await ask("SHOW SERIES")).match(/m,dc=/g)?.length;
    assert.equal(await listed(), left);
    assert.match(await ask("SELECT count(v) FROM m"), new RegExp(`,${left}]`));
    await write(many.join("\n"));
    assert.equal(await listed(), 3_000);
  });
}
