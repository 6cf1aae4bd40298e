import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openSeriesEngine } from "../../../../test/support/series-engine.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { until } from "../../../../test/support/until.ts";

const createPolicy = "CREATE RETENTION POLICY raw ON db DURATION INF REPLICATION 1 DEFAULT";

async function subscribed(t: TestContext) {
  const sent: string[] = [];
  const db = await openSeriesEngine(async (_, { database, policy, lines }) => {
    sent.push(`${database}.${policy} ${lines.trim()}`);
  });
  t.after(() => db.engine.close());
  await db.ask(`${createPolicy}; CREATE SUBSCRIPTION s ON db.raw DESTINATIONS ALL 'http://sink:1'`);
  const write = async (database: string, value: number) => {
    await db.engine.seriesWrites.write({ database, lines: Buffer.from(`cpu v=${value} 1`) });
    await db.pass(0);
  };
  await write("db", 1);
  return { db, sent, write };
}

test("a subscription follows its database to a new name", async (t) => {
  const { db, sent, write } = await subscribed(t);
  await db.ask("ALTER DATABASE db RENAME TO old");
  await write("old", 2);
  await db.ask(`CREATE DATABASE db; ${createPolicy}`);
  await write("db", 3);
  await write("old", 4);
  assert.deepEqual(sent, ["db.raw cpu v=1 1", "old.raw cpu v=2 1", "old.raw cpu v=4 1"]);
  assert.deepEqual(db.warnings, []);
});

test("a subscription continues when its policy is created again", async (t) => {
  const { db, sent, write } = await subscribed(t);
  await db.ask(`DROP RETENTION POLICY raw ON db; ${createPolicy}`);
  await write("db", 2);
  assert.deepEqual(sent, ["db.raw cpu v=1 1", "db.raw cpu v=2 1"]);
});

test("a subscription can be dropped after its policy", async (t) => {
  const { db } = await subscribed(t);
  await db.ask("DROP RETENTION POLICY raw ON db");
  assert.equal(await db.ask("DROP SUBSCRIPTION s ON db.raw"), "");
  assert.equal(await db.ask("SHOW SUBSCRIPTIONS"), "");
  assert.match(await db.ask("DROP SUBSCRIPTION s ON db.raw"), /retention policy not found: raw/);
});

test("a subscription sends all of a large write if names change while it waits for its turn", async (t) => {
  const { db, sent } = await subscribed(t);
  const lines = Array.from({ length: 600 }, (_, n) => `m${n} v=1 1`);
  await db.engine.seriesWrites.write({ database: "db", lines: Buffer.from(lines.join("\n")) });
  await nextTick();
  await db.ask("ALTER DATABASE db RENAME TO old");
  await until(() => sent.length > 1 || db.warnings.length > 0);
  assert.deepEqual([sent.slice(1), db.warnings], [[`old.raw ${lines.join("\n")}`], []]);
});
