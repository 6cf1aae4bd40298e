import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { CallGate } from "../../engine/common/call-gate.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import { ResultPages } from "../transactions/result-pages.ts";

test("the library and RESP see the same keys, on every shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { keys } = all.engine(0).namespace("global");
  const [a, b, c] = all.keys("é");
  assert.deepEqual(await keys.set(b, "1", { get: true }), { stored: true, old: undefined });
  assert.equal(await keys.increment(b, 2n), 3n);
  await Promise.all([keys.hash.set(c, { f: "1" }), keys.set(a, "x", { ex: 5 })]);
  await assert.rejects(keys.get(c), { code: "INVALID_ARGUMENT", message: /wrong kind/ });
  assert.deepEqual(all.keyCounts(), [1, 1, 1]);
  const found: string[] = [];
  for await (const key of keys.scan({ match: "é*", type: "string" })) found.push(String(key));
  assert.deepEqual(found, [a, b].sort());
  assert.deepEqual([await keys.exists(a, b, b), await keys.delete(a, b, c, "none")], [3, 3]);
  await assert.rejects(all.engine(0).namespace("none").keys.get(c), { code: "NOT_FOUND" });
});

test("a long result arrives from another shard in pages, as it was when it was read", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const { keys } = all.engine(0).namespace("global");
  const [, b] = all.keys();
  const values = Array.from({ length: 3_072 }, (_, at) => String(at));
  await keys.list.push(b, ...values);
  const { page } = ResultPages.prototype;
  const pages = t.mock.method(
    ResultPages.prototype,
    "page",
    function (this: ResultPages, id: number, from: number) {
      void keys.list.pop(b);
      return page.call(this, id, from);
    },
  );
  assert.deepEqual((await all.until(keys.list.range(b))).map(String), values);
  assert.equal(pages.mock.callCount(), 3);
  assert.equal(await all.until(keys.list.length(b)), values.length - 3);
});

test("a library transaction can use keys of all shards, and ordered maps", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const conversation = all.engine(0).converse();
  const transfer = async (token: string, between: () => Promise<unknown>): Promise<void> => {
    await conversation.begin();
    const { keys, zmap } = conversation.namespace("global");
    await keys.increment(b, -1n);
    await keys.increment(c);
    await zmap.set(token, "1");
    await between();
    await conversation.commit(token);
  };
  const other = all.connect(1);
  await assert.rejects(
    transfer("first", () => other.call(`SET ${c} 5`)),
    { code: "CONFLICT" },
  );
  await transfer("second", async () => {});
  await conversation.commit("second");
  const answers = await other.pipeline(`MGET ${b} ${c}`, "ZGET first", "ZGET second");
  assert.deepEqual(answers, [["-1", "6"], undefined, "1"]);
});

test("delete() and exists() of many keys on one shard use short calls, in the caller's order", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const gate = new CallGate(all.time);
  const { keys } = all.engine(0).namespace("global", gate);
  const tag = all.keyOn(1);
  const many = Array.from({ length: 5_000 }, (_, n) => `{${tag}}${n}`);
  await all.until(all.connect(0).call(["MSET", ...many.flatMap((key) => [key, "1"])]));
  const operate = t.mock.method(CrossShardCoordinator.prototype, "operate").mock;
  const calls = [
    gate.pass(() => keys.exists(...many)),
    gate.pass(() => keys.delete(...many)),
    gate.pass(() => keys.increment(`{${tag}}0`)),
  ];
  assert.deepEqual(await all.until(Promise.all(calls)), [5_000, 5_000, 1n]);
  assert.deepEqual(all.keyCounts(), [0, 1]);
  assert.ok(operate.calls.every((call) => (call.arguments[0]?.keys?.length ?? 0) <= 2_000));
});

test("exists() sees the client's earlier writes that it has not awaited", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const { keys } = all.engine(0).namespace("global");
  for (const key of all.keys()) {
    const calls = [keys.set(key, "1"), keys.exists(key)] as const;
    assert.equal((await all.until(Promise.all(calls)))[1], 1);
    assert.deepEqual(await all.until(Promise.all([keys.delete(key), keys.exists(key)])), [1, 0]);
  }
});
