/** Tests the commands that change many elements in place, in a transaction of their own. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  fillStream,
  ids,
  key,
  numbers,
  readGroup,
  SIZE,
  startInPlaceWorld,
  summary,
  testInPlaceChanges,
} from "../../../test/support/in-place-changes.ts";
import { interruptions } from "../../../test/support/large-keys.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";

/** This many entries of 20 kB take as many steps as a long stream, but less time. */
const WIDE = 400;
const wideValue = "v".repeat(20_000);
const wideStream = [
  ...ids.slice(0, WIDE).map((id) => `XADD ${key} ${id} f ${wideValue}`),
  `XGROUP CREATE ${key} g 0`,
];

// The long tier tests all commands, in all-in-place-changes.test.ts.
testInPlaceChanges(7);

test("XADD trims many blocks in slices", async (t) => {
  const { call, assertClean } = await startInPlaceWorld(t);
  await call("CONFIG SET stream-node-max-entries 1");
  await call(["EVAL", fillStream, "1", key]);
  assert.equal(await call(`XADD ${key} MAXLEN 2 2-0 f v`), "2-0");
  const left = [ids.at(-1), "2-0"].map((id) => [id, ["f", "v"]]);
  assert.deepEqual(await call(`XRANGE ${key} - +`), left);
  assertClean();
});

test("a woken XREADGROUP takes its entries before the next waiter of its group", async (t) => {
  const { all, client, other, call, assertClean } = await startInPlaceWorld(t);
  await all.until(client.pipeline(...wideStream, "XGROUP CREATE to g 0 MKSTREAM"));
  const first = client.call(`XREADGROUP GROUP g c BLOCK 0 COUNT ${WIDE - 1} STREAMS to >`);
  await all.time.advance(10);
  const second = other.call("XREADGROUP GROUP g d BLOCK 0 STREAMS to >");
  await all.time.advance(10);
  await call(`RENAME ${key} to`);
  const entries = ids.slice(0, WIDE).map((id) => [id, ["f", wideValue]]);
  assert.deepEqual(await all.until(first), [["to", entries.slice(0, -1)]]);
  assert.deepEqual(await all.until(second), [["to", entries.slice(-1)]]);
  assertClean();
});

/** With shards, SORT with a pattern and SWAPDB run under locks instead. */
async function startUnsharded(t: TestContext) {
  const database = await respDatabase();
  t.after(() => database.close());
  const { shard, clock } = database.engine.shardParts;
  const client = database.pipe();
  await client.call(["RPUSH", "list", ...numbers]);
  return {
    database,
    client,
    /** Runs a command, and `meanwhile` between two of its slices. */
    callAround: async (command: string, meanwhile: string) => {
      const other = database.pipe();
      const pending = client.call(command);
      while (shard.stats.transactions === 0) await new Promise<void>((done) => clock.soon(done));
      await other.call(meanwhile);
      return pending;
    },
  };
}

test("SORT with STORE starts again if a key of its pattern changes", async (t) => {
  const { client, callAround } = await startUnsharded(t);
  const change = `MSET w0 new w${SIZE - 1} new`;
  assert.equal(await callAround("SORT list BY nosort GET w* STORE to", change), String(SIZE));
  assert.deepEqual(await client.pipeline("LINDEX to 0", "LINDEX to -1"), ["new", "new"]);
});

test("a sliced SWAPDB loses no write, and wakes blocked clients", async (t) => {
  const { database, client, callAround } = await startUnsharded(t);
  const popped = database.pipe().pipeline("SELECT 1", "BLPOP list 0");
  await client.call("SET timed 1 EX 100");
  assert.equal(await callAround("SWAPDB 0 1", "SET late 1"), "OK");
  assert.deepEqual(await popped, ["OK", ["list", "0"]]);
  const replies = client.pipeline("DBSIZE", "SELECT 1", "DBSIZE", "LLEN list", "PERSIST timed");
  assert.deepEqual(await replies, ["0", "OK", "3", String(SIZE - 1), "1"]);
});

test("a SWAPDB that is too large is refused without a last attempt in one operation", async (t) => {
  const { database, client } = await startUnsharded(t);
  await client.call(["RPUSH", "list", ...Array.from({ length: 160 }, () => "x".repeat(100_000))]);
  const operations = t.mock.method(database.engine.shardParts.shard, "run");
  assert.match(String(await client.call("SWAPDB 0 1")), /Cannot swap databases/);
  const refusals = operations.mock.calls.filter(({ error }) => /Cannot swap/.test(String(error)));
  assert.equal(refusals.length, 0);
});

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a large XREADGROUP that meets ${name} is all or nothing, as its reply says`, async (t) => {
    const world = await startInPlaceWorld(t, 2);
    const { all, client, call, untilPaused, assertClean } = world;
    await all.until(client.pipeline(...wideStream));
    const pending = client.call(readGroup).catch(() => "lost");
    await all.until(untilPaused().then(() => interrupt(world)));
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5_000);
    const [count] = (await call(summary)) as string[];
    if (reply === "lost") assert.ok(count === "0" || count === String(WIDE), count);
    else assert.equal(count, Array.isArray(reply) ? String(WIDE) : "0");
    assertClean();
  });
}
