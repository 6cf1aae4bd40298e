import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { CronosError } from "../../base/errors.ts";
import type { LimitValues } from "../../engine/limits/limit-names.ts";
import { CommittedChangeApplier } from "../topics/transactions/committed-changes.ts";

const user = { kind: "users", name: "default" } as const;
const later = (id: string) => ({ id, in: 3_600_000, payload: "x" });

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

test("the size of a cache is that of all shards, also after a restart", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const client = all.connect(1);
  const fill = async (prefix: string) => {
    const sets = Array.from({ length: 150 }, (_, n) => ["SET", prefix + n, "x".repeat(1_000)]);
    assert.deepEqual(new Set(await all.until(client.pipeline(...sets))), new Set(["OK"]));
    await all.time.advance(2_000);
  };
  const assertFull = async () => {
    const { usedBytes } = await all.engine(0).namespaces.getCache("global..db2");
    assert.ok(usedBytes > 85_000 && usedBytes <= 100_000, `${usedBytes} bytes`);
  };
  await client.pipeline("SET kept 1", "SELECT 2");
  await fill("a");
  assert.equal(await client.call("CONFIG SET maxmemory 100000 maxmemory-policy allkeys-lru"), "OK");
  assert.equal(String(await client.call("CONFIG GET maxmemory")), "maxmemory,100000");
  await all.time.advance(2_000);
  await assertFull();
  const evicted = 150 - Number(await client.call("DBSIZE"));
  assert.match(String(await client.call("INFO stats")), new RegExp(`evicted_keys:${evicted}\r`));
  await all.restart(2);
  await fill("b");
  await assertFull();
  await all.spreadOver(2);
  await all.time.advance(5_000);
  await assertFull();
  await client.call("CONFIG SET maxmemory 1000 maxmemory-policy noeviction");
  const mset = ["MSET", ...all.keys().flatMap((key) => [key, "1"])];
  assert.match(String(await client.call(mset)), /^-OOM command not allowed/);
  assert.equal(String(await all.connect(0).call("GET kept")), "1");
});

test("a limit that is set again does not count the usage from before its removal", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const { limits } = all.engine(0);
  const [here, there] = all.keys();
  const name = { kind: "namespaces", name: "global" } as const;
  const value = "x".repeat(6_000);
  const client = all.connect(0);
  await limits.set(name, { storageBytes: 10_000 });
  await client.call(["SET", there, value]);
  await all.time.advance(300);
  await limits.remove(name);
  await client.call(["DEL", there]);
  await all.time.advance(300);
  await limits.set(name, { storageBytes: 10_000 });
  assert.equal(await client.call(["SET", here, value]), "OK");
  await all.time.advance(300);
  assert.match(String(await client.call(["SET", there, value])), /^-OOM /);
});

/** Shard 1 has the topic "t", and shard 0 has "u". A limit's turn in the reports is rare. */
async function startBesideTenants(t: TestContext, max: LimitValues) {
  const world = await TopicShards.start(t, { count: 2 });
  const engine = world.all.engine(0);
  await world.create("t", 1);
  await world.create("u", 0);
  const tenants = Array.from({ length: 600 }, (_, n) => `t${n}`);
  const limitTenant = async (name: string) => {
    await engine.namespaces.create(name);
    await engine.limits.set({ kind: "namespaces", name }, { pendingEvents: 1 });
  };
  await world.done(Promise.all(tenants.map(limitTenant)));
  const name = { kind: "namespaces", name: "global" } as const;
  await world.done(engine.limits.set(name, max));
  await world.rest(3000);
  return { world, elsewhere: () => engine.limits.find(name)?.elsewhere ?? assert.fail() };
}

for (const limit of ["pendingEvents", "storageBytes"] as const) {
  test(`a shard reports the ${limit} of a transaction that it finishes late`, async (t) => {
    const { world, elsewhere } = await startBesideTenants(t, { [limit]: 1e6 });
    const { time } = world.all;
    const { finish } = CommittedChangeApplier.prototype;
    let readyAt = 0;
    function finishLate(this: CommittedChangeApplier, ...args: Parameters<typeof finish>) {
      if (time.now() < readyAt) throw new CronosError("UNAVAILABLE", "Not yet");
      return finish.apply(this, args);
    }
    t.mock.method(CommittedChangeApplier.prototype, "finish", finishLate);
    const payload = "x".repeat(5000);
    for (const id of ["a", "b", "c"]) {
      const before = elsewhere()[limit];
      readyAt = time.now() + 150;
      await world.done(
        world.transact(async (tx) => {
          for (const topic of ["u", "t"]) await tx.publish({ ...later(id), topic, payload });
        }),
      );
      await world.done(world.events.listPending({ topic: "t" }));
      await world.rest(200);
      const grown = elsewhere()[limit] - before;
      assert.ok(grown >= (limit === "pendingEvents" ? 1 : payload.length), `${id}: ${grown}`);
    }
  });
}

test("a shard reports the room that a cancellation frees", async (t) => {
  const { world } = await startBesideTenants(t, { pendingEvents: 1 });
  for (const id of ["a", "b", "c"]) {
    for (const topic of ["t", "u"]) {
      await world.done(world.events.publish({ ...later(id), topic }));
      await world.rest(200);
      assert.equal(await world.done(world.events.cancel({ topic, ids: [id] })), 1);
      await world.rest(200);
    }
  }
});

test("a shard reports the storage that a cancellation frees", async (t) => {
  const { world } = await startBesideTenants(t, { storageBytes: 80_000 });
  const payload = "x".repeat(50_000);
  for (const id of ["a", "b", "c"]) {
    for (const topic of ["t", "u"]) {
      await world.done(world.events.publish({ ...later(id), topic, payload }));
      await world.rest(200);
      assert.equal(await world.done(world.events.cancel({ topic, ids: [id] })), 1);
      await world.rest(200);
    }
  }
});
