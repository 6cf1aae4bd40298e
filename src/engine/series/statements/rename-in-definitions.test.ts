/** Tests that continuous queries and bindings follow a renamed measurement. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";

test("renaming a measurement updates the definitions that read or write it", async () => {
  const db = await openSeriesEngine();
  const define = async (name: string, select: string): Promise<void> => {
    await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} END`);
  };
  await define("q", "SELECT max(v) INTO means FROM cpu GROUP BY time(10s) FILL(none)");
  await define("copy", "SELECT v INTO copies FROM cpu");
  const inner = "(SELECT v FROM cpu)";
  await define("s", `SELECT max(v) INTO cpu.[host] FROM ${inner} GROUP BY time(1m), host`);
  const join = "cpu INNER JOIN mem ON host";
  await define("j", `SELECT max("cpu.v") INTO both FROM ${join} GROUP BY time(10s) FILL(none)`);
  await db.ask("CREATE BINDING b ON db FROM TOPIC readings INTO cpu");
  await db.write("cpu,host=a v=1 1", "mem,host=a n=1 2", "means max=0 0");
  const rename = "ALTER MEASUREMENT cpu RENAME TO load; ALTER MEASUREMENT means RENAME TO tops";
  assert.doesNotMatch(await db.ask(rename), /error/);
  await db.write("load,host=a v=2 2");
  await db.pass(10_000);
  assert.deepEqual(await measurementRows(db, "tops"), ["0 2"]);
  assert.deepEqual(await measurementRows(db, "copies"), ["1 1", "2 2"]);
  assert.deepEqual(await measurementRows(db, "both"), ["0 2"]);
  const queries = await db.ask("SHOW CONTINUOUS QUERIES");
  assert.match(queries, /INTO db.autogen.cpu.\[host\] FROM \(SELECT v FROM db.autogen.load\)/);
  assert.match(await db.ask("SHOW BINDINGS"), /INTO [^ ]*load/);
  await db.engine.close();
});

test("renaming a field or tag warns about the continuous queries that use it", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a v=1,w=1 1");
  for (const field of ["v", "w", "x"]) {
    const select = `SELECT max(${field}) INTO d FROM cpu GROUP BY time(10s), host`;
    await db.ask(`CREATE CONTINUOUS QUERY ${field} ON db BEGIN ${select} END`);
  }
  const text = 'continuous query \\"v\\" on db: there is no field or tag v';
  const warning = `"messages":[{"level":"warning","text":"${text}"}]`;
  assert.equal(await db.ask("ALTER MEASUREMENT cpu RENAME FIELD v TO u"), warning);
  assert.equal(await db.ask("ALTER MEASUREMENT cpu RENAME FIELD u TO t"), "");
  await db.engine.close();
});
