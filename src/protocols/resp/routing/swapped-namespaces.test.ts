import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { CrossShardCoordinator } from "../../../sharding/transactions/coordinator.ts";

const moves = [
  ["own", "former"],
  ["other", "own"],
  ["former", "other"],
] as const;

/** Each namespace has a key on each shard, whose value is the namespace's first name. */
async function start(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const client = all.connect(1);
  for (const name of ["other", "own"]) {
    const pairs = [a, b, c].flatMap((key) => [key, name]);
    const setUp = [`NAMESPACE CREATE ${name}`, `NAMESPACE USE ${name}`, ["MSET", ...pairs]];
    await all.until(client.pipeline(...setUp));
  }
  const swap = () =>
    all.connect(0).pipeline("MULTI", ...moves.map((it) => ["NAMESPACE", "MOVE", ...it]), "EXEC");
  const valuesIn = async (name: string) => {
    const calls = all.connect(0).pipeline(`NAMESPACE USE ${name}`, ["MGET", a, b, c]);
    return (await all.until(calls))[1];
  };
  return { all, keys: `${a} ${b} ${c}`, a, b, c, client, swap, valuesIn };
}

/** Awaits `run` before the next call of the coordinator's method. */
function before(t: TestContext, name: "lock" | "end", run: () => Promise<unknown>): void {
  const original = CrossShardCoordinator.prototype[name];
  async function delayed(this: CrossShardCoordinator, ...args: unknown[]) {
    mocked.restore();
    await run();
    return Reflect.apply(original, this, args) as unknown;
  }
  const mocked = t.mock.method(CrossShardCoordinator.prototype, name, delayed).mock;
}

const three = (value: string | undefined) => [value, value, value];

for (const moment of ["lock", "end"] as const) {
  test(`a cross-shard command runs again if names are swapped before ${moment}()`, async (t) => {
    const { all, keys, a, b, c, client, swap, valuesIn } = await start(t);
    const call = async (...commands: (string | string[])[]) => {
      before(t, moment, swap);
      return (await all.until(client.pipeline(...commands))).at(-1);
    };
    assert.deepEqual(await call(`MGET ${keys}`), three("other"));
    assert.deepEqual(await call("MULTI", `GET ${a}`, `GET ${c}`, "EXEC"), ["own", "own"]);
    const script = "return redis.call('MGET', unpack(KEYS))";
    assert.deepEqual(await call(["EVAL", script, "3", a, b, c]), three("other"));
    assert.equal(await call("DBSIZE"), "3");
    assert.equal(await call(`COPY ${a} ${c} REPLACE`), "1");
    const publish = "EVENT.PUBLISH jobs one IN 60000 x";
    const replies = await call("MULTI", `APPEND ${a} !`, `APPEND ${c} !`, publish, "EXEC");
    assert.deepEqual((replies as unknown[]).slice(0, 2), ["4", "4"]);
    assert.equal(await call(`MSET ${a} new ${b} new ${c} new`), "OK");
    assert.deepEqual(await valuesIn("own"), three("new"));
    assert.deepEqual(await valuesIn("other"), ["own!", "own", "own!"]);
    assert.equal(await call("FLUSHDB"), "OK");
    assert.deepEqual(await valuesIn("own"), three(undefined));
    assert.deepEqual(await valuesIn("other"), three("new"));
  });
}

test("FLUSHDB deletes nothing while only one shard has seen a swap", async (t) => {
  const { all, client, valuesIn } = await start(t);
  const { namespaces } = all.engine(2).openSession();
  const guard = { check: () => {}, permissions: () => undefined };
  const swapOnShard = async () => {
    for (const [from, to] of moves) {
      const move = await namespaces.prepareChange({ from, to, guard, mayPause: false });
      await all.engine(2).shardParts.shard.execute(move);
    }
  };
  await all.until(swapOnShard());
  const reply = await all.until(client.call("FLUSHDB"));
  assert.match(String(reply), /TRYAGAIN .* namespaces were changed/);
  await all.until(swapOnShard());
  assert.deepEqual(
    [await valuesIn("own"), await valuesIn("other")],
    [three("own"), three("other")],
  );
});

test("a cross-shard command fails if its namespace is moved and none takes the name", async (t) => {
  const { all, keys, client } = await start(t);
  before(t, "end", () => all.connect(0).call("NAMESPACE MOVE own former"));
  assert.match(String(await all.until(client.call(`DEL ${keys}`))), /NOSUCHNAMESPACE/);
});

for (const swapsBack of [false, true]) {
  test(`a COMMIT never writes to two namespaces of one name, swapsBack ${swapsBack}`, async (t) => {
    const { all, a, b, client, swap, valuesIn } = await start(t);
    await all.until(client.pipeline("BEGIN", `SET ${b} new`));
    await all.until(swap());
    await all.until(client.call(`SET ${b} newer`));
    if (swapsBack) await all.until(swap());
    assert.match(String(await all.until(client.call("COMMIT"))), /NOSUCHNAMESPACE/);
    assert.deepEqual(await valuesIn(swapsBack ? "own" : "other"), three("own"));
    assert.equal(await all.until(client.call(`GET ${a}`)), swapsBack ? "own" : "other");
  });
}
