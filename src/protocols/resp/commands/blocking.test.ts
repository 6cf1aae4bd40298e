import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { until } from "../../../../test/support/until.ts";
import { must } from "../../../base/assert.ts";

async function serve(t: TestContext) {
  const database = await respDatabase();
  const admin = database.pipe();
  t.after(() => database.close());
  const { clients } = database.server;
  async function block(command: string, ...before: readonly string[]) {
    const client = database.pipe();
    const id = String((await client.pipeline("CLIENT ID", ...before))[0]);
    const reply = client.call(command);
    await until(() => clients.get(Number(id))?.cancelWait !== undefined);
    return { client, id, reply };
  }
  return { database, clients, admin, block };
}

test("waiters are served in order, before the pusher's next command", async (t) => {
  const { admin, block, clients } = await serve(t);
  const waiters = [
    await block("BLPOP other a 0"),
    await block("BLMOVE a b LEFT LEFT 0"),
    await block("BLMPOP 0 1 a RIGHT COUNT 2"),
    await block("BRPOP b 0"),
  ];
  await admin.pipeline("MULTI", "RPUSH a 0", "SET a text", "EXEC", "DEL a");
  assert.equal(clients.blockedCount, 4);
  assert.deepEqual(await admin.pipeline("RPUSH a 1 2 3 4 5", "LPOP a 9"), ["5", ["3"]]);
  const replies = await Promise.all(waiters.map(({ reply }) => reply));
  assert.deepEqual(replies, [["a", "1"], "2", ["a", ["5", "4"]], ["b", "2"]]);
});

test("any write of the key wakes a waiter; transactions do not wait", async (t) => {
  const { admin, block } = await serve(t);
  for (const commands of [
    ["RPUSH b x", "RENAME b a"],
    ["MULTI", "BLPOP a 0", "RPUSH a x", "EXEC"],
    ["BEGIN", "BLPOP a 0", "RPUSH a x", "COMMIT"],
    ["BEGIN EXCLUSIVE", "RPUSH a x", "COMMIT"],
    ["EVAL redis.call('blmpop',0,1,'a','left')redis.call('rpush','a','x') 0"],
  ]) {
    const { reply } = await block("BLPOP a 0");
    assert.equal((await admin.pipeline(...commands, "LPOP a")).at(-1), undefined);
    assert.deepEqual(await reply, ["a", "x"]);
  }
});

test("a waiter that has disconnected or lost its permission takes nothing", async (t) => {
  const { admin, block, clients } = await serve(t);
  await admin.call("ACL SETUSER ann on >secret ~* +@all");
  assert.equal(await admin.call("BLPOP a 0.001"), undefined);
  (await block("BLPOP a 0")).client.close();
  await until(() => clients.blockedCount === 0);
  const killed = await block("BLPOP a 0");
  const unblocked = await block("BLPOP a 0");
  const denied = await block("BLPOP a 0", "AUTH ann secret");
  await admin.call("ACL SETUSER ann resetkeys");
  const ends = [`CLIENT KILL ID ${killed.id}`, `CLIENT UNBLOCK ${unblocked.id} ERROR`];
  assert.deepEqual(await admin.pipeline(...ends, "RPUSH a x", "LPOP a"), ["1", "1", "1", "x"]);
  assert.match(String(await unblocked.reply), /^-UNBLOCKED/);
  assert.match(String(await denied.reply), /^-NOPERM/);
});

test("a pause suspends waiters; a removed namespace and a shutdown cancel them", async (t) => {
  const { admin, block, database } = await serve(t);
  const inShop = await block("BLPOP a 0", "NAMESPACE CREATE shop", "NAMESPACE USE shop");
  const first = await block("BLPOP a 0");
  const second = await block("BLPOP a 1e12");
  await admin.pipeline("MULTI", "RPUSH a x", "CLIENT PAUSE 600000 WRITE", "EXEC");
  assert.deepEqual(await admin.pipeline("LLEN a", "CLIENT UNPAUSE"), ["1", "OK"]);
  assert.deepEqual(await first.reply, ["a", "x"]);
  await admin.call("NAMESPACE REMOVE shop");
  assert.match(String(await inShop.reply), /^-NAMESPACEBEINGREMOVED/);
  await database.stop();
  assert.equal(await second.reply, undefined);
});

test("waiters on another shard get only durable data, even from two-phase commits", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b] = all.keys();
  const pusher = all.connect(0);
  const near = all.connect(1);
  const far = all.connect(2);
  const gone = all.connect(2);
  const replies = [];
  for (const client of [gone, far, near]) {
    const reply = client.call(`BLPOP ${b} 0`);
    assert.ok(await all.isPending(reply));
    replies.push(reply);
  }
  gone.close();
  await all.settle();
  await all.until(pusher.pipeline("MULTI", `SET ${a} 1`, `RPUSH ${b} x y`, "EXEC"));
  assert.deepEqual(await all.until(Promise.all(replies.slice(1))), [
    [b, "x"],
    [b, "y"],
  ]);

  const lost = far.call(`BLPOP ${b} 0`);
  assert.ok(await all.isPending(lost));
  must(all.storages[1]).disk.failNext("write", "ENOSPC");
  assert.match(String(await all.until(pusher.call(`RPUSH ${b} z`))), /^-MISCONF/);
  assert.match(String(await all.until(lost)), /^-MISCONF/);
});

test("an entry wakes all readers and one consumer of each group", async (t) => {
  const { admin, block } = await serve(t);
  await admin.pipeline("XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATE s h $");
  const consume = (group: string) => block(`XREADGROUP GROUP ${group} c BLOCK 0 STREAMS s >`);
  const served = [await block("XREAD BLOCK 0 STREAMS s $"), await consume("g"), await consume("h")];
  const ofG = await consume("g");
  const ofH = await consume("h");
  const later = await block("XREAD BLOCK 0 STREAMS s 1-0");
  await admin.pipeline("XADD s 1 f v", "XGROUP DESTROY s g", "FLUSHDB", "XADD s 2 f w");
  for (const { reply } of served) assert.deepEqual(await reply, [["s", [["1-0", ["f", "v"]]]]]);
  assert.match(String(await ofG.reply), /^-NOGROUP/);
  assert.match(String(await ofH.reply), /^-UNBLOCKED/);
  assert.deepEqual(await later.reply, [["s", [["2-0", ["f", "w"]]]]]);
});

test("consumer groups work on another shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b] = all.keys();
  const producer = all.connect(0);
  const consumer = all.connect(2);
  assert.match(String(await all.until(producer.call("XGROUP HELP"))), /^XGROUP/);
  assert.equal(await all.until(producer.call("XREAD a b c")), "-ERR syntax error");
  await all.until(producer.call(`XGROUP CREATE ${b} g $ MKSTREAM`));
  const reply = consumer.call(`XREADGROUP GROUP g c BLOCK 0 STREAMS ${b} >`);
  assert.ok(await all.isPending(reply));
  await all.until(producer.call(`XADD ${b} 1 f v`));
  assert.deepEqual(await all.until(reply), [[b, [["1-0", ["f", "v"]]]]]);
  assert.match(String(await all.until(producer.call(`XINFO GROUPS ${b}`))), /pending,1/);
});
