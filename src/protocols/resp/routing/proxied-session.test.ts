import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { must } from "../../../base/assert.ts";

test("a proxied session has the namespace, protocol and attributes of its client", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, , c] = all.keys();
  const client = all.connect(1);
  await client.pipeline("NAMESPACE CREATE shop", `HSET ${c} f 1`, "HELLO 3", "NAMESPACE USE shop");
  assert.deepEqual(await client.raw(`HGETALL ${c}`), ["%0\r\n"]);
  await client.pipeline(
    "SESSION.ATTRIBUTE SET input_type json",
    "SESSION.ATTRIBUTE SET reply_type json",
  );
  await client.call('BUCKET.INSERT b DOCS {"n":1}');
  assert.match(String(await client.call("BUCKET.QUERY b {}")), /"n": ?1/);
  await client.call("RESET");
  assert.deepEqual(await client.raw(`HGETALL ${c}`), ["*2\r\n$1\r\nf\r\n$1\r\n1\r\n"]);
});

test("only replies that depend on a shard's lost writes become errors", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b] = all.keys();
  must(all.storages[1]).disk.failNext("write", "ENOSPC");
  const answers = await all.until(
    all.connect(0).pipeline(`GET ${b}`, `SET ${b} 1`, `SET ${a} 1`, `GET ${b}`),
  );
  const words = answers.map((answer) => String(answer).split(" ")[0]);
  assert.deepEqual(words, ["undefined", "-MISCONF", "OK", "-MISCONF"]);
});
