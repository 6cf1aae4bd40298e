import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { finishSteps } from "../../../base/steps.ts";
import { estimateKeyBytes } from "../../../models/keys/generic.ts";

test("SAVE, BGSAVE and LASTSAVE report that acknowledged writes are on disk", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  await client.check("SAVE", "+OK\r\n");
  await client.check("BGSAVE", "+Background saving started\r\n");
  await client.check("BGSAVE schedule", "+Background saving started\r\n");
  await client.check("BGSAVE x", "-ERR syntax error\r\n");
  client.ask("LASTSAVE");
  const seconds = Number((await client.line()).slice(1));
  assert.ok(Math.abs(seconds * 1000 - Date.now()) < 60_000);
});

test("estimateKeyBytes: counts rows, and estimates those of a large hash", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  await client.check(["SET", "k", "x".repeat(100)], "+OK\r\n");
  const fields = Array.from({ length: 100 }, (_, at) => [`f${100 + at}`, "12345"]);
  await client.check(["HSET", "h", ...fields.flat()], ":100\r\n");
  const session = database.engine.openSession();
  const size = (key: string, samples: number) => {
    return finishSteps(estimateKeyBytes(session.view(), session.keys(), { key, samples }));
  };
  assert.equal(size("nothing", 5), undefined);
  assert.ok((size("k", 5) ?? 0) > 100);
  assert.equal(size("h", 5), size("h", Number.POSITIVE_INFINITY));
  assert.ok((size("h", 5) ?? 0) > 900);
  await client.check("MEMORY USAGE h SAMPLES 0", `:${size("h", 5)}\r\n`);
});

test("estimateKeyBytes: estimates a collection from its elements, not from its index", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const fill = `for i = 100, 799 do
    local text = string.rep(i, 100)
    redis.call('RPUSH', 'list', text) redis.call('SADD', 'set', text)
    redis.call('ZADD', 'zset', i, text) redis.call('XADD', 'stream', i, 'f', text)
  end return 1`;
  await (await database.connect()).check(["EVAL", fill, "0"], ":1\r\n");
  const session = database.engine.openSession();
  for (const key of ["list", "set", "zset", "stream"]) {
    const measure = (samples: number) => {
      return finishSteps(estimateKeyBytes(session.view(), session.keys(), { key, samples }));
    };
    const estimate = measure(5) ?? 0;
    const exact = measure(Infinity) ?? 0;
    assert.ok(exact > 210_000 && Math.abs(estimate / exact - 1) < 0.02, `${key}: ${estimate}`);
  }
});

test("MEMORY STATS counts keys only in a namespace that the user may use", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  await client.check("MSET a 1 b 2", "+OK\r\n");
  const memory = "$15\r\ntotal.allocated\r\n:0\r\n$14\r\nclients.normal\r\n:27\r\n";
  await client.check(["MEMORY", "STATS"], `*6\r\n${memory}$10\r\nkeys.count\r\n:2\r\n`);
  await client.check("ACL SETUSER default resetnamespaces", "+OK\r\n");
  await client.check(["MEMORY", "STATS"], `*4\r\n${memory}`);
});
