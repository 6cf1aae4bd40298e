import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

const user = { kind: "users", name: "default" } as const;

test("a rate limit is shared by all processes", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  await all.engine(0).limits.set(user, { requestsPerSecond: 100 });
  const clients = [0, 1, 2].map((shard) => all.connect(shard));
  let done = 0;
  for (let round = 0; round < 100; round++) {
    const gets = Array.from({ length: 10 }, () => "GET k");
    const answers = await Promise.all(clients.map((client) => client.pipeline(...gets)));
    done += answers.flat().filter((answer) => answer === undefined).length;
    await all.time.advance(50);
  }
  assert.ok(done >= 500 && done <= 650, `${done} in 5 s, with one second's worth at first`);
  await all.time.advance(200);
  assert.equal(all.engine(0).limits.list()[0]?.refused, 3_000 - done);
});

test("connections and storage are counted over all shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { limits } = all.engine(0);
  const [a, b, c] = all.keys();
  await limits.set(user, { connections: 1 });
  await limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 10_000 });
  const client = all.connect(1);
  assert.equal(await client.call(["MSET", b, "x".repeat(4_000), c, "x".repeat(4_000)]), "OK");
  await all.time.advance(300);
  assert.match(String(await client.call(["SET", a, "x".repeat(4_000)])), /^-OOM /);
  assert.match(String(await all.connect(2).call("GET k")), /^-BUSY .*connections/);
  client.close();
  await all.time.advance(300);
  assert.equal(await all.connect(2).call("GET none"), undefined);
});

test("an aborted transaction on several shards does not change the used storage", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { limits } = all.engine(0);
  const [a, b, c] = all.keys();
  await limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 10_000 });
  const [client, other] = [all.connect(1), all.connect(2)];
  const used = async () => {
    await all.time.advance(1000);
    return limits.list()[0]?.used;
  };
  await client.call(["MSET", a, "0", c, "x".repeat(4_000)]);
  const before = await used();
  await client.pipeline("BEGIN", `GET ${a}`, `SET ${a} 5`, ["SET", b, "x".repeat(4_000)]);
  await other.call(["SET", a, "1"]);
  assert.match(String(await client.call("COMMIT")), /^-NOT_COMMITTED /);
  assert.equal(await used(), before);
  const refused = ["MULTI", `DEL ${c}`, ["SET", a, "x".repeat(20_000)], "EXEC"];
  assert.match(String((await client.pipeline(...refused)).at(-1)), /OOM/);
  assert.equal(await used(), before);
});
