import assert from "node:assert/strict";
import { test } from "node:test";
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

test("a MULTI that fails has made neither its namespace nor keys for the next one", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [[, b, c], client] = [all.keys(), all.connect(1)];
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
    const [[, , c], client] = [all.keys(), all.connect(shard)];
    const queue = ["NAMESPACE CREATE shop", "NAMESPACE USE shop", `SET ${c} 1`];
    const answers = await client.pipeline("BEGIN", "MULTI", ...queue, "EXEC", "COMMIT", `GET ${c}`);
    assert.deepEqual(answers.slice(-3), [["OK", "OK", "OK"], "OK", "1"]);
  });
}
