import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { ReplicaNode } from "../../../../test/support/replica-node.ts";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { CronosError } from "../../../base/errors.ts";

/** The node leads shard 1, and its replicas of the other shards are stale. */
async function behind(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const writer = all.connect(0);
  await writer.pipeline(...keys.map((key) => `SET ${key} old`), "ZSET k old");
  const node = await ReplicaNode.start(t, all, 1);
  await writer.pipeline(...keys.map((key) => `SET ${key} new`), "ZSET k new");
  const client = await node.connect(1, { routing: all.processes[1]?.routing });
  return { all, keys, node, client, gets: keys.map((key) => `GET ${key}`) };
}

test("after READONLY, single-shard reads use this node's replica", async (t) => {
  const { keys, client, gets } = await behind(t);
  assert.deepEqual(await client.pipeline(...gets), ["new", "new", "new"]);
  const answers = await client.pipeline("READONLY", ...gets, "ZGET k", `MGET ${keys.join(" ")}`);
  assert.deepEqual(answers, ["OK", "old", "new", "old", "old", ["new", "new", "new"]]);
  assert.match(String(await client.call(`HGET ${keys[2]} f`)), /^-WRONGTYPE /);
  assert.deepEqual(await client.pipeline("READWRITE", ...gets), ["OK", "new", "new", "new"]);
});

test("transactions, and reads after a write of the client, go to the leaders", async (t) => {
  const { keys, client } = await behind(t);
  const get = `GET ${keys[2]}`;
  await client.call("READONLY");
  assert.equal((await client.pipeline("BEGIN", get, "ROLLBACK"))[1], "new");
  assert.equal((await client.pipeline(`WATCH ${keys[2]}`, get, "UNWATCH"))[1], "new");
  assert.equal(await client.call(get), "old");
  const written = await client.pipeline("MULTI", `SET ${keys[2]} own`, "EXEC", get);
  assert.equal(written.at(-1), "own");
  const again = await client.pipeline("READONLY", get, `SET ${keys[2]} mine`, get);
  assert.deepEqual(again, ["OK", "old", "OK", "mine"]);
});

test("a replica with a different slot map leaves the read to the leader", async (t) => {
  const { all, keys, node, client, gets } = await behind(t);
  const connect = () => Promise.reject(new CronosError("UNAVAILABLE", "It was passed on"));
  const route = {
    connect,
    address: undefined,
    hasRows: true,
    isPartial: true,
    refresh: () => undefined,
  };
  const leader = { ...route, catchUp: async () => true, refreshAllShards: async () => true };
  const follower = await node.connect(0, { leader });
  assert.deepEqual(await follower.pipeline("READONLY", ...gets), ["OK", "old", "new", "old"]);
  await all.spreadOver(2);
  assert.deepEqual(await client.pipeline("READONLY", ...gets), ["OK", "new", "new", "new"]);
  assert.match(String(await follower.call(`GET ${keys[1]}`)), /It was passed on/);
});

test("a long stale read lets the short reads of other clients pass", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, key = ""] = all.keys();
  const values = Array.from({ length: 100_000 }, (_, at) => String(at));
  await all.until(all.engine(0).keys.list.push(key, ...values));
  const node = await ReplicaNode.start(t, all, 1);
  const connect = () => node.connect(1, { routing: all.processes[1]?.routing });
  const [long, short] = [await connect(), await connect()];
  await long.call("READONLY");
  await short.pipeline("READONLY", "HELLO 3");
  const answers: unknown[] = [];
  await Promise.all([
    long.call(`LRANGE ${key} 0 -1`).then((answer) => answers.push(answer)),
    short.call(`LLEN ${key}`).then((answer) => answers.push(answer)),
  ]);
  assert.deepEqual(answers, [String(values.length), values]);
});
