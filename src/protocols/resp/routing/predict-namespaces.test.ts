import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("clients that each make and fill a namespace in one MULTI all get their own", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 1 });
  const keys = all.keys();
  const names = Array.from({ length: 12 }, (_, n) => `shop${n}`);
  const execs = names.map((name, n) => {
    const writes = [...keys.map((key) => `APPEND ${key} ${name}`), `ZSET owner ${name}`];
    const queue = [`NAMESPACE CREATE ${name}`, `NAMESPACE USE ${name}`, ...writes];
    return all.connect(n % 3).pipeline("MULTI", ...queue, "EXEC", "NAMESPACE CURRENT");
  });
  for (const [n, answers] of (await all.until(Promise.all(execs))).entries()) {
    const name = `shop${n}`;
    const lengths = keys.map(() => String(name.length));
    assert.deepEqual(answers.slice(-2), [["OK", "OK", ...lengths, "OK"], name]);
    const reads = [`NAMESPACE USE ${name}`, `MGET ${keys.join(" ")}`, "ZGET owner"];
    const read = await all.until(all.connect((n + 1) % 3).pipeline(...reads));
    assert.deepEqual(read, ["OK", keys.map(() => name), name]);
  }
});

test("a failed MULTI leaves neither its namespace nor its keys behind", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(1);
  await client.call("NAMESPACE CREATE full");
  await all.engine(0).limits.set({ kind: "namespaces", name: "full" }, { storageBytes: 100 });
  const made = ["NAMESPACE CREATE shop", "NAMESPACE USE shop", `SET ${b} 1`];
  const refused = ["NAMESPACE USE full", `SET ${c} ${"x".repeat(200)}`];
  const answers = await client.pipeline("MULTI", ...made, ...refused, "EXEC");
  assert.match(String(answers.at(-1)), /^-OOM /);
  const next = ["NAMESPACE CURRENT", "NAMESPACE CREATE shop", "NAMESPACE USE shop", "DBSIZE"];
  assert.deepEqual(await client.pipeline(...next), ["global", "OK", "OK", "0"]);
});

for (const shard of [0, 1]) {
  test(`a namespace is used at once in BEGIN and MULTI at shard ${shard}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    const [, , c] = all.keys();
    const client = all.connect(shard);
    const queue = ["NAMESPACE CREATE shop", "NAMESPACE USE shop", `SET ${c} 1`];
    const answers = await client.pipeline("BEGIN", "MULTI", ...queue, "EXEC", "COMMIT", `GET ${c}`);
    assert.deepEqual(answers.slice(-3), [["OK", "OK", "OK"], "OK", "1"]);
  });
}

test("a path that MULTI gives to a new namespace refers to it on all shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const sets = keys.map((key) => `SET ${key} old`);
  await all.connect(0).pipeline("NAMESPACE CREATE live", "NAMESPACE USE live", ...sets);
  const rotation = ["NAMESPACE MOVE live archive", "NAMESPACE CREATE live"];
  await all.connect(0).pipeline("MULTI", ...rotation, "EXEC");
  for (const shard of [0, 1, 2]) {
    const reads = ["NAMESPACE USE live", ...keys.map((key) => `EXISTS ${key}`), "ZSET k 1"];
    assert.deepEqual(await all.connect(shard).pipeline(...reads), ["OK", "0", "0", "0", "OK"]);
  }
});

for (const spread of [1, 3]) {
  const start = async (t: TestContext) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    // If the keys are only on the meta shard, EXEC is one operation, as in an unsharded database.
    const keys = spread === 1 ? [all.keyOn(0), all.keyOn(0, "k", 1)] : all.keys().slice(1);
    const client = all.connect(0);
    const exec = async (...queue: string[]) => {
      return String((await client.pipeline("MULTI", ...queue, "EXEC")).at(-1));
    };
    return { all, keys, client, exec };
  };

  test(`quotas use the namespace tree that a MULTI creates, keys on ${spread} shards`, async (t) => {
    const { all, keys, client, exec } = await start(t);
    const { limits } = all.engine(0);
    await client.pipeline("NAMESPACE CREATE q.inside", "NAMESPACE CREATE outside");
    await limits.set({ kind: "namespaces", name: "q" }, { storageBytes: 1_000, pendingEvents: 1 });
    const write = (bytes: number) => keys.map((key) => `SET ${key} ${"x".repeat(bytes)}`);
    const made = ["NAMESPACE CREATE q.new", "NAMESPACE USE q.new"];
    const movedIn = ["NAMESPACE MOVE outside q.in", "NAMESPACE USE q.in"];
    const events = ["a", "b"].map((id) => `EVENT.PUBLISH t ${id} IN 60000 x`);
    for (const place of [made, movedIn]) {
      assert.match(await exec(...place, ...write(2_000)), /^-OOM /);
      assert.match(await exec(...place, ...events), /^-OOM /);
    }
    const movedOut = ["NAMESPACE MOVE q.inside out", "NAMESPACE USE out"];
    assert.equal(await exec(...movedOut, ...write(2_000)), "OK,OK,OK,OK");
    assert.equal(await exec(...made, ...write(300)), "OK,OK,OK,OK");
    await all.time.advance(300);
    const used = limits.list().find(({ limit }) => limit === "storageBytes")?.used ?? 0;
    assert.ok(used > 600 && used < 700, String(used));
  });

  test(`key notifications use the namespace name after the MULTI, on ${spread} shards`, async (t) => {
    const { all, keys, client, exec } = await start(t);
    const listener = all.connect(1);
    await client.pipeline("CONFIG SET notify-keyspace-events EA", "NAMESPACE CREATE n");
    await listener.call("PSUBSCRIBE __keyevent@*");
    await exec("NAMESPACE USE n", ...keys.map((key) => `SET ${key} 1`), "NAMESPACE MOVE n m");
    await all.settle();
    const heard = keys.map((key) => `pmessage,__keyevent@*,__keyevent@m__:set,${key}`);
    assert.deepEqual(listener.pushes.map(String).sort(), heard.sort());
  });
}

test("CLIENT TRACKING covers keys read after NAMESPACE USE in MULTI", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, , key] = all.keys();
  const client = all.connect(1);
  const writer = all.connect(0);
  await client.pipeline("HELLO 3", "NAMESPACE CREATE n", "CLIENT TRACKING on");
  await client.pipeline("MULTI", "NAMESPACE USE n", `GET ${key}`, "EXEC");
  await writer.pipeline("NAMESPACE USE n", `SET ${key} 1`);
  await all.settle();
  assert.deepEqual(client.pushes, [["invalidate", [key]]]);
});

test("watched keys in a deleted namespace do not make EXEC fail", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  await client.pipeline("NAMESPACE CREATE n", "NAMESPACE USE n", `WATCH ${c}`);
  await client.pipeline("NAMESPACE USE global", "NAMESPACE REMOVE n");
  assert.deepEqual((await client.pipeline("MULTI", `SET ${b} 1`, "EXEC")).at(-1), ["OK"]);
});
