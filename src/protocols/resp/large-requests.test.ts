/** Tests the commands whose cost grows with the number or the size of their arguments. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { numbers, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { listKeys } from "../../models/keys/generic.ts";

type Command = string | string[];

/** More than the steps of one slice handle, under a clock that stands still. */
const long = "x".repeat(2_500_000);
const named = (prefix: string, count: number) => numbers.slice(0, count).map((n) => prefix + n);
const repeated = (words: string) => numbers.flatMap((n) => words.replace("#N", `#${n}`).split(" "));
const sketches = named("{a}h", 80);
const fillSketches: Command[] = [
  ["PFADD", "{a}dense", ...numbers.slice(0, 4_000)],
  ...sketches.flatMap((key) => [`COPY {a}dense ${key}`, `PFADD ${key} ${key}`]),
];
const sets = named("{a}s", 100);
const fillSets = sets.map((key) => ["SADD", key, ...numbers.slice(0, 100)]);

async function start(t: TestContext, count = 1) {
  const world = await startLargeKeyWorld(t, count);
  const { all } = world;
  if (count > 1) await all.spreadOver(count);
  // The tag "a" belongs to the last shard.
  const engine = all.engine(count - 1);
  const { slicedWriter } = engine.openSession();
  // A read continues on a snapshot.
  const snapshots = t.mock.method(engine.shardParts.shard, "snapshot").mock;
  /** Resolves between two slices of a command, and fails if the command ends without a pause. */
  const untilPaused = async (reply: Promise<unknown>): Promise<void> => {
    let hasEnded = false;
    void reply.finally(() => (hasEnded = true));
    while (slicedWriter.isIdle && snapshots.callCount() === 0) {
      assert.ok(!hasEnded, "The command has not paused");
      await new Promise<void>((resolve) => engine.shardParts.clock.soon(resolve));
    }
    snapshots.resetCalls();
  };
  return { ...world, untilPaused };
}

/** Each case has the commands that prepare its sources, and a command that changes `{a}to`. */
const writes: Record<string, readonly [readonly Command[], Command]> = {
  "PFADD of many elements": [[], ["PFADD", "{a}to", ...numbers]],
  "PFADD of a long element": [[], ["PFADD", "{a}to", long]],
  PFMERGE: [fillSketches, ["PFMERGE", "{a}to", ...sketches]],
  BITFIELD: [[], ["BITFIELD", "{a}to", ...repeated("INCRBY u8 #N 7")]],
  "BITOP of one source": [[["SET", "{a}x", long]], "BITOP OR {a}to {a}x"],
};

for (const [name, [prepare, change]] of Object.entries(writes)) {
  for (const count of [1, 2]) {
    test(`${name} pauses on ${count} shards, and has the same result as in EXEC`, async (t) => {
      const { all, client, other, call, untilPaused, assertClean } = await start(t, count);
      await all.until(client.pipeline(...prepare, "PING"));
      const pending = client.call(change);
      // This writer waits, so it finds the whole result.
      const renamed = untilPaused(pending).then(() => other.call("RENAME {a}to {a}sliced"));
      const reply = await all.until(pending);
      assert.equal(await all.until(renamed), "OK");
      const whole = await all.until(other.pipeline("MULTI", change, "GET {a}to", "EXEC"));
      assert.deepEqual([reply, await call("GET {a}sliced")], whole.at(-1));
      assertClean();
    });
  }
}

test("a paused PFADD starts again if its key expires", async (t) => {
  const { all, client, call, untilPaused } = await start(t);
  await all.until(client.pipeline("PFADD k old", "PEXPIRE k 1000"));
  const pending = client.call(["PFADD", "k", long]);
  await all.until(untilPaused(pending).then(() => all.time.step(1000)));
  assert.equal(await all.until(pending), "1");
  assert.deepEqual([await call("PFCOUNT k"), await call("TTL k")], ["1", "-1"]);
});

test("LMPOP pauses among many missing keys", async (t) => {
  const { all, client, call, untilPaused } = await start(t);
  await call("RPUSH list x");
  const missing = named("k".repeat(250), 10_000);
  const pending = client.call(["LMPOP", "10001", ...missing, "list", "LEFT"]);
  await all.until(untilPaused(pending));
  assert.deepEqual(await all.until(pending), ["list", ["x"]]);
});

test("BITFIELD takes more operations than a function takes arguments", async (t) => {
  const { call } = await start(t);
  const operations = Array.from({ length: 130_000 }, () => ["INCRBY", "u2", "0", "1"]).flat();
  const replies = (await call(["BITFIELD", "k", ...operations])) as string[];
  assert.deepEqual([replies.length, ...replies.slice(-2)], [130_000, "3", "0"]);
});

test("a paused BITFIELD_RO reads the value with which it began", async (t) => {
  const { all, client, other, call, untilPaused } = await start(t);
  await call(["SET", "k", "a".repeat(numbers.length)]);
  const pending = client.call(["BITFIELD_RO", "k", ...repeated("GET u8 #N")]);
  await all.until(untilPaused(pending).then(() => other.call("DEL k")));
  assert.deepEqual(new Set((await all.until(pending)) as string[]), new Set(["97"]));
});

/** Stores values that are few but large, in the base tree. */
async function startWithLargeValues(t: TestContext) {
  const world = await start(t);
  const { all, client } = world;
  const names = named("v", 100);
  const value = "v".repeat(100_000);
  await all.until(
    client.pipeline(
      ...names.flatMap((name) => [
        ["SET", name, value],
        ["HSET", "h", name, value],
      ]),
    ),
  );
  await all.until(all.engine(0).shardParts.shard.flush());
  return { ...world, names };
}

test("commands on a few large values pause", async (t) => {
  const { all, client, untilPaused, names } = await startWithLargeValues(t);
  const commands = [
    [["EXISTS", ...names], "100"],
    [["MGET", ...names], 100],
    [["HMGET", "h", ...names], 100],
    [["DEL", ...names], "100"],
  ] as const;
  for (const [command, expected] of commands) {
    const pending = client.call([...command]);
    await all.until(untilPaused(pending));
    const reply = await all.until(pending);
    assert.equal(Array.isArray(reply) ? reply.length : reply, expected, command[0]);
  }
});

test("a page of keys or fields ends early among large values, and none is skipped", async (t) => {
  const { all, call, names } = await startWithLargeValues(t);
  const session = all.engine(0).openSession();
  // The gateway fills a page of SCAN from several of these pages.
  const { keys } = listKeys(session.view(), session.keys(), { from: "", limit: 1_000 });
  assert.ok(keys.length < 50, String(keys.length));
  for (const scan of ["SCAN", "HSCAN h"]) {
    const pages: string[][] = [];
    let cursor = "0";
    do {
      const [next, items] = (await call(`${scan} ${cursor} MATCH v* COUNT 1000`)) as [
        string,
        string[],
      ];
      pages.push(items.filter((item) => item.length < 10));
      cursor = next;
    } while (cursor !== "0");
    if (scan !== "SCAN") assert.equal(pages.length, 3);
    assert.deepEqual(pages.flat(), names.toSorted());
  }
});

const many = named("k", 5_000);
const reads: Record<string, readonly [readonly Command[], Command]> = {
  PFCOUNT: [fillSketches, ["PFCOUNT", ...sketches]],
  "SUNION of many keys": [[["SADD", "k1", ...many]], ["SUNION", ...many]],
  "ZUNION of many keys": [
    [["SADD", "k1", ...many.slice(0, 1_000)]],
    ["ZUNION", "7000", ...named("k", 7_000)],
  ],
  SINTER: [fillSets, ["SINTER", ...sets]],
  ZINTER: [fillSets, ["ZINTER", "100", ...sets, "WITHSCORES"]],
  ZDIFF: [fillSets, ["ZDIFF", "101", "{a}s0", ...many.slice(0, 100)]],
  "COMMAND INFO": [[], ["COMMAND", "INFO", "get", ...many]],
  "COMMAND DOCS": [[], ["COMMAND", "DOCS", "acl", ...many]],
  "COMMAND GETKEYSANDFLAGS": [[], ["COMMAND", "GETKEYSANDFLAGS", "DEL", ...many]],
  "CONFIG GET": [[], ["CONFIG", "GET", "maxmemory", ...many]],
  INFO: [[], ["INFO", "keyspace", ...many]],
  "PUBSUB NUMSUB": [[], ["PUBSUB", "NUMSUB", ...many]],
  "SCRIPT EXISTS": [[], ["SCRIPT", "EXISTS", ...many]],
};

for (const [name, [prepare, read]] of Object.entries(reads)) {
  test(`a large ${name} lets other commands run, and has the same result as in EXEC`, async (t) => {
    const { all, client, other } = await start(t);
    await all.until(client.pipeline(...prepare, "PING"));
    const pending = client.call(read);
    assert.equal(await all.until(Promise.race([pending, other.call("PING")])), "PONG");
    const whole = await all.until(other.pipeline("MULTI", read, "EXEC"));
    assert.deepEqual([await all.until(pending)], whole.at(-1));
  });
}
