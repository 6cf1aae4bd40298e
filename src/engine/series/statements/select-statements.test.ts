import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

test("SELECT names the default policy that was dropped", async () => {
  const { ask } = await openQueryFixture("m v=1 1");
  await ask("DROP RETENTION POLICY autogen ON db");
  const missing = '"error":"retention policy not found: autogen"';
  for (const text of ["SELECT v FROM m", "SELECT v FROM db..m", "SELECT v INTO n FROM m"]) {
    assert.equal(await ask(text), missing, text);
  }
});

test("SELECT INTO writes the selected rows with their tags and types", async () => {
  const { ask } = await openQueryFixture('m,h=a\\ b v=1,i=2i,s="x\\"y",b=true 5');
  const written = '"series":[{"name":"result","columns":["time","written"],"values":[[0,1]]}]';
  assert.equal(await ask("SELECT v, i, s, b INTO t FROM m GROUP BY h"), written);
  const columns = '"columns":["time","b","h","i","s","v"]';
  const values = '"values":[[5,true,"a b",2,"x\\"y",1]]';
  assert.equal(await ask("SELECT * FROM t"), `"series":[{"name":"t",${columns},${values}}]`);
  assert.equal(await ask("SELECT v INTO x..t FROM m"), '"error":"database not found: x"');
  const conflict = await ask("SELECT v AS s INTO t FROM m");
  assert.match(conflict, /^"error":"partial write: field type conflict: .* dropped=1"$/);
});

test("EXPLAIN ANALYZE runs the statement and reports its statistics", async () => {
  const { ask } = await openQueryFixture("m v=1 1");
  assert.match(await ask("EXPLAIN ANALYZE SELECT v FROM m"), /rows: 1/);
});
