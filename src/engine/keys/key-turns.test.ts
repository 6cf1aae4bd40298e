import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { numbers, pairs, SIZE, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { must } from "../../base/assert.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../store/memory/memory-tree.ts";
import { CallGate } from "../common/call-gate.ts";
import { openDirectory } from "../open/open.ts";

/** With two shards, both keys are on the second, and the clients are connected to the first. */
const [A, B] = ["{a}1", "{a}2"];
const CLIENTS_PER_KEY = 2;
/** Each client of a stream stops after this many writes, so that a starved command ends too. */
const ROUNDS_MAX = 6;

async function start(t: TestContext, shards: number) {
  const world = await startLargeKeyWorld(t, shards);
  const { all } = world;
  if (shards > 1) await all.spreadOver(shards);
  const owner = all.engine(shards - 1);
  const untilPaused = async (): Promise<void> => {
    while (owner.shardParts.keys.slicedWriter.isIdle)
      await new Promise<void>((resolve) => owner.shardParts.clock.soon(resolve));
  };
  return { ...world, untilPaused };
}

/** Runs streams of large writes on both keys, and counts those that end while `small` waits. */
async function assertWaitsForEarlierWrites(
  small: () => Promise<unknown>,
  connect: () => (key: string) => Promise<unknown>,
): Promise<void> {
  let ended = 0;
  let answer: Promise<number> | undefined;
  let isAnswered = false;
  const ask = async (): Promise<number> => {
    const before = ended;
    await small();
    isAnswered = true;
    return ended - before;
  };
  const stream = async (key: string): Promise<void> => {
    const write = connect();
    for (let round = 0; round < ROUNDS_MAX; round++) {
      await write(key);
      ended++;
      answer ??= ask();
      if (isAnswered) return;
    }
  };
  const keys = [A, B].flatMap((key) => Array<string>(CLIENTS_PER_KEY).fill(key));
  await Promise.all(keys.map(stream));
  const count = await must(answer);
  assert.ok(count <= keys.length, `${count} writes have ended meanwhile`);
}

type World = Awaited<ReturnType<typeof start>>;

const script = "return redis.call('rpush', KEYS[1], 'x') + redis.call('rpush', KEYS[2], 'x')";
const onBothKeys: Record<string, (world: World) => Promise<unknown>> = {
  LMOVE: ({ client }) => client.call(`LMOVE ${A} ${B} LEFT RIGHT`),
  BRPOP: ({ client }) => client.call(`BRPOP ${A} ${B} 1`),
  EXEC: ({ client }) => client.pipeline("MULTI", `RPUSH ${A} x`, `RPUSH ${B} x`, "EXEC"),
  EVAL: ({ client }) => client.call(["EVAL", script, "2", A, B]),
  "the library's delete()": ({ all }) => all.engine(0).keys.delete(A, B),
};

const reads: Record<string, (world: World) => Promise<unknown>> = {
  ZCARD: ({ other }) => other.call(`ZCARD ${A}`),
  "a read in EXEC": async ({ other }) => (await other.pipeline("MULTI", `ZCARD ${A}`, "EXEC"))[2],
  "the library's read": ({ all }) => all.engine(0).keys.sorted.size(A),
};

for (const shards of [1, 2]) {
  for (const [name, small] of Object.entries(onBothKeys)) {
    test(`${name} of two keys waits only for earlier sliced writes (${shards} shards)`, async (t) => {
      const world = await start(t, shards);
      const { all, call } = world;
      // The lists differ in length, so that the writes on them do not end together.
      for (const key of [A, A, A, A, A, B, B, B]) await call(["RPUSH", key, ...numbers]);
      const connect = () => {
        const client = all.connect(0);
        return (key: string) => client.call(`LREM ${key} 0 absent`);
      };
      await all.until(assertWaitsForEarlierWrites(() => small(world), connect));
      world.assertClean();
    });
  }

  test(`a small write overtakes the queued sliced writes, which all end (${shards} shards)`, async (t) => {
    const { all, call, other, untilPaused, assertClean } = await start(t, shards);
    await call(["ZADD", A, ...pairs]);
    const targets = ["{a}w", "{a}x", "{a}y", "{a}z"];
    const stored = targets.map((key) => all.connect(0).call(`ZUNIONSTORE ${key} 1 ${A}`));
    await all.until(untilPaused().then(() => other.call(`ZADD ${A} 0 new`)));
    const sizes = (await all.until(Promise.all(stored))).map(Number);
    assert.deepEqual(sizes.toSorted(), [SIZE, SIZE + 1, SIZE + 1, SIZE + 1]);
    assertClean();
  });

  test(`the library's calls keep their order behind a call on two keys (${shards} shards)`, async (t) => {
    const { all, client, call, untilPaused } = await start(t, shards);
    const { keys } = all.engine(0);
    await call(["ZADD", A, ...pairs]);
    await call(`SET ${B} old`);
    const stored = client.call(`ZUNIONSTORE ${A} 1 ${A}`);
    const replies = untilPaused().then(() =>
      Promise.all([keys.delete(A, B), keys.get(B), keys.set(B, "new"), keys.get(B)]),
    );
    const [deleted, before, , after] = await all.until(replies);
    assert.deepEqual([deleted, before, String(after)], [2, undefined, "new"]);
    assert.equal(await all.until(stored), String(SIZE));
  });

  test(`a waiting command does not rob the blocked clients (${shards} shards)`, async (t) => {
    const { all, client, call } = await start(t, shards);
    await call(["ZADD", B, ...pairs, ...numbers.flatMap((number) => [number, `n${number}`])]);
    const blocked = [1, 2, 3].map(() => all.connect(0).call(`BZMPOP 1 1 ${A} MIN COUNT 6000`));
    await all.time.advance(10);
    await all.until(client.pipeline(`ZUNIONSTORE ${A} 1 ${B}`, `DEL ${A}`));
    const replies = (await all.until(Promise.all(blocked))) as ([string, unknown[]] | undefined)[];
    assert.deepEqual(
      replies.map((reply) => reply?.[1].length),
      [6000, 6000, 6000],
    );
  });

  for (const [name, countOfA] of Object.entries(reads)) {
    test(`${name} sees no members that blocked clients take (${shards} shards)`, async (t) => {
      const world = await start(t, shards);
      const { all, client, call, untilPaused } = world;
      await call(["ZADD", B, ...pairs, ...numbers.flatMap((number) => [number, `n${number}`])]);
      const blocked = [1, 2, 3].map(() => all.connect(0).call(`BZMPOP 1 1 ${A} MIN COUNT 6000`));
      await all.time.advance(10);
      const renamed = client.call(`RENAME ${B} ${A}`);
      const count = await all.until(untilPaused().then(() => countOfA(world)));
      assert.equal(Number(count), 2 * SIZE - 18_000);
      await all.until(Promise.all([renamed, ...blocked]));
    });
  }
}

test("without shards, delete() of two keys waits only for earlier sliced writes", async (t) => {
  const random = new SeededRandom(1);
  const clock = new SimulatedClock();
  const openBaseTree = async () => openMemoryTree(new MemoryTreeStorage());
  const parts = { clock, disk: new SimulatedDisk(random), random, openBaseTree };
  const engine = await openDirectory("data", parts, { settings: {}, warn: assert.fail });
  t.after(() => engine.close());
  const keysOfNewClient = () => engine.namespace("global", new CallGate(clock)).keys;
  const entries = numbers.map((member, score) => ({ member, score }));
  const connect = () => {
    const { sorted } = keysOfNewClient();
    return (key: string) => sorted.addMany(key, key === A ? entries : entries.slice(0, 7_000));
  };
  await assertWaitsForEarlierWrites(() => keysOfNewClient().delete(A, B), connect);
});
