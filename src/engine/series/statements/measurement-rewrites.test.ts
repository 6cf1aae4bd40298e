import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture, testQueryResults } from "../../../../test/support/query-fixture.ts";
import { must } from "../../../base/assert.ts";
import { beginMeasurementRewrite } from "./measurement-rewrites.ts";
import { RETENTION_FIRST_CHECK_DELAY_MS, RetentionEnforcer } from "./retention-enforcer.ts";
import { until } from "../../../../test/support/until.ts";

const lines = "m,h=a v=1,w=1i 1\nm,h=a w=2i 2\nm,h=b v=3 1\nm,h=b v=4 3\nm,h=c w=5i 1";
const table = (columns: string, rows: string): string => {
  return `"series":[{"name":"m","columns":${JSON.stringify(columns.split(" "))},"values":${rows}}]`;
};

testQueryResults("DROP FIELD", lines, [
  ["ALTER MEASUREMENT m DROP FIELD w", ""],
  ["SELECT * FROM m", table("time h v", '[[1,"a",1],[1,"b",3],[3,"b",4]]')],
  ["SHOW FIELD KEYS", table("fieldKey fieldType", '[["v","float"]]')],
  ["SHOW TAG VALUES WITH KEY = h", table("key value", '[["h","a"],["h","b"]]')],
  ["SHOW TAG VALUES WITH KEY = h WHERE time >= 2", table("key value", '[["h","b"]]')],
  ["ALTER MEASUREMENT m DROP FIELD w", '"error":"field not found: w"'],
  ["ALTER MEASUREMENT m DROP FIELD v", ""],
  ["SHOW MEASUREMENTS", ""],
]);

testQueryResults("RENAME TAG … VALUE", lines, [
  ["ALTER MEASUREMENT m RENAME TAG h VALUE 'a' TO 'b'", ""],
  ["SELECT v, w FROM m WHERE h = 'b'", table("time v w", "[[1,1,1],[2,null,2],[3,4,null]]")],
  ["ALTER MEASUREMENT m RENAME TAG h VALUE 'c' TO ''", ""],
  ["SHOW SERIES", '"series":[{"columns":["key"],"values":[["m"],["m,h=b"]]}]'],
  ["ALTER MEASUREMENT m RENAME TAG h VALUE 'a' TO 'b'", '"error":"tag value not found: h=a"'],
]);

test("an interrupted change resumes from its stored state, and includes later writes", async () => {
  const many = Array.from({ length: 24_000 }, (_, i) => `m,h=a,k=${i % 2} v=1,w=1 ${i}`);
  const fixture = await openQueryFixture(many.join("\n"));
  const { shard, models, ask, write } = fixture;
  const { catalog, index } = models;
  const steps = [
    [{ kind: "rename value", tag: "h", from: "a", to: "z" }, "m,h=a,k=0 v=1 -1"],
    [{ kind: "drop field", field: "w" }, 'm,h=z,k=0 w="text" -1'],
  ] as const;
  for (const [change, line] of steps) {
    const measurement = must(catalog.measurement(catalog.requireDatabase("db"), "m"));
    await shard.execute((tx) => beginMeasurementRewrite(tx, { measurement, change }, models));
    for (const each of [catalog, index]) each.rebuild(shard.tip);
    await write(line);
    const enforcer = new RetentionEnforcer({ ...fixture, warn: assert.fail });
    await fixture.clock.advance(RETENTION_FIRST_CHECK_DELAY_MS);
    await until(() => catalog.pendingMeasurements.length === 0);
    await enforcer.close();
  }
  const counts = table("time count count_1", "[[0,24001,1]]");
  assert.equal(await ask("SELECT count(v), count(w) FROM m WHERE h = 'z'"), counts);
  assert.equal(await ask("SHOW TAG VALUES WITH KEY = h"), table("key value", '[["h","z"]]'));
});
