import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { until } from "../../../test/support/until.ts";
import { allKeysReadWriteSet, KeyRangeSet } from "../../shard/retry-priorities.ts";
import type { Engine } from "../engine.ts";
import { withCallOrder } from "../library/ordered-database.ts";
import { open } from "../open/open.ts";
import { tryInOwnTransaction } from "./own-transaction.ts";

const COUNT = 300;

for (const conflicts of [0, 1, 3]) {
  test(`dropAll() drops many buckets at one moment, after ${conflicts} conflicts`, async (t) => {
    const engine = await open(":memory:");
    t.after(() => engine.close());
    const { documents } = engine;
    const { shard, clock } = engine.shardParts;
    await Promise.all(Array.from({ length: COUNT }, (_, at) => engine.bucket(`b${at}`).insert({})));
    const changes = engine.bucket("b1").watch();
    await changes.opened;
    const { context } = engine.openSession();
    const begun = t.mock.method(shard, "begin");
    let isDone = false;
    const dropped = Promise.resolve(documents.dropAll(context)).finally(() => (isDone = true));
    for (let added = 0; ;) {
      await new Promise<void>((resolve) => clock.soon(resolve));
      if (isDone) break;
      const { length } = documents.listBuckets(context);
      assert.ok(length === 0 || length >= COUNT);
      if (added < Math.min(conflicts, begun.mock.callCount()))
        documents.createBucket(context, `new${added++}`);
    }
    await dropped;
    assert.equal(begun.mock.callCount(), conflicts + 1);
    assert.deepEqual(await documents.listBucketsInSlices(context), []);
    assert.equal((await changes.next()).value?.kind, "drop");
    await changes.return?.();
  });
}

test("a purge drops many buckets in several operations", async (t) => {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, buckets } = engine.documents.shardParts.parts;
  const { context } = engine.openSession();
  for (const name of ["a", "a.b"]) {
    const inside = context.inNamespace(name);
    for (let at = 0; at < COUNT; at++) engine.documents.createBucket(inside, `b${at}`);
  }
  await engine.namespaces.remove("a");
  const count = (): number => [...buckets.catalog.list(shard.tip)].length;
  const left = [count()];
  const execute = shard.execute.bind(shard);
  t.mock.method(shard, "execute", (...args: Parameters<typeof execute>) => {
    return execute(...args).finally(() => left.push(count()));
  });
  await engine.namespaces.purge("a");
  assert.deepEqual([left[0], left.at(-1)], [2 * COUNT, 0]);
  assert.ok(left.every((now, at) => (left[at - 1] ?? now) - now < COUNT / 2));
});

/** Returns a function that increments a document in a transaction of its own, which runs `act` in a pause. */
async function startCounter(t: TestContext) {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const bucket = engine.bucket("b");
  await bucket.insert({ _id: 1, n: 0 });
  const { shard } = engine.shardParts;
  const increment = async (act: () => unknown = () => {}, holdsGate = false) => {
    const { context } = engine.openSession();
    let attempts = 0;
    const deps = { ...engine.shardParts, holdsGate };
    const done = await tryInOwnTransaction(deps, context, async (own, pause) => {
      const update = new Map([["$inc", new Map([["n", 1]])]]);
      const request = { bucket: "b", filter: new Map([["_id", 1]]), update };
      await engine.documents.findAndModify(context.inTransaction(own), request);
      act();
      for (let slices = 0; slices < 10; slices++) await pause();
      return ++attempts;
    });
    await context.settled();
    return done?.value;
  };
  const assertCount = async (n: number): Promise<void> => {
    assert.deepEqual(await bucket.findOne({}), { _id: 1, n });
    assert.ok(shard.reservations.isEmpty && !shard.retryPriorities.hasBegunBesides(undefined));
  };
  return { engine, increment, assertCount };
}

const change = { $inc: { n: 1 } };
/** The writers, each with the attempts that are needed beside it. */
const writers: Record<string, [(engine: Engine) => Promise<unknown>, number]> = {
  "plain writes": [(engine) => engine.bucket("b").updateOne({ _id: 1 }, change), 2],
  "async transactions": [
    (engine) => engine.transactAsync((tx) => tx.bucket("b").updateOne({ _id: 1 }, change)),
    2,
  ],
  "synchronous transactions": [
    (engine) =>
      withCallOrder(engine).transact((tx) => tx.bucket("b").updateOne({ _id: 1 }, change)),
    3,
  ],
};

for (const [name, [write, needed]] of Object.entries(writers)) {
  test(`a further attempt makes ${name} of its documents wait`, async (t) => {
    const { engine, increment, assertCount } = await startCounter(t);
    const writes: Promise<unknown>[] = [];
    assert.equal(await increment(() => writes.push(write(engine))), needed);
    await Promise.all(writes);
    await assertCount(needed + 1);
  });
}

test("writes of the same documents in their own transactions take turns", async (t) => {
  const { increment, assertCount } = await startCounter(t);
  const attempts = await Promise.all(Array.from({ length: 5 }, () => increment()));
  assert.deepEqual(attempts, [1, 2, 2, 2, 2]);
  await assertCount(5);
});

test("a further attempt that fails releases its documents", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const writes: Promise<unknown>[] = [];
  const act = (): void => {
    if (writes.push(engine.bucket("b").updateOne({ _id: 1 }, change)) === 2) throw new Error("No");
  };
  await assert.rejects(increment(act), /No/);
  await Promise.all(writes);
  await assertCount(2);
});

test("the commit does not wait for a client's retry, which may be waiting for the write", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const retry = engine.shardParts.shard.retryPriorities.take({
    reads: allKeysReadWriteSet.reads,
    writes: new KeyRangeSet(),
  });
  await retry?.begun;
  assert.equal(await increment(), 1);
  retry?.end();
  await assertCount(1);
});

test("a further attempt does not queue behind a client's retry either", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const everything = { reads: allKeysReadWriteSet.reads, writes: allKeysReadWriteSet.writes };
  const retry = engine.shardParts.shard.retryPriorities.take(everything);
  await retry?.begun;
  let written: Promise<unknown> | undefined;
  const disturb = () => (written ??= engine.bucket("b").updateOne({ _id: 1 }, change));
  assert.equal(await increment(disturb), 2);
  retry?.end();
  await written;
  await assertCount(2);
});

/** Changes the counter like a writer that ignores reservations, such as the definition of an index. */
function changeUnreserved(engine: Engine): Promise<unknown> {
  const { context } = engine.openSession();
  const update = new Map([["$inc", new Map([["n", 1]])]]);
  const request = { bucket: "b", filter: new Map([["_id", 1]]), update };
  return engine.shardParts.shard.execute((tx) =>
    context.within(tx, () => engine.documents.findAndModify(context, request)),
  );
}

test("the last attempt delays the writers that ignore reservations", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const writes: Promise<unknown>[] = [];
  assert.equal(await increment(() => writes.push(changeUnreserved(engine))), 4);
  await Promise.all(writes);
  await assertCount(5);
});

test("a write that holds its client's gate is never exclusive", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const writes: Promise<unknown>[] = [];
  assert.equal(await increment(() => writes.push(changeUnreserved(engine)), true), undefined);
  await Promise.all(writes);
  await assertCount(3);
});

test("close() ends an exclusive attempt and the writes that wait for it", async (t) => {
  const { engine, increment } = await startCounter(t);
  const ends: Promise<unknown>[] = [];
  let closed: Promise<void> | undefined;
  const act = (): void => {
    if (ends.push(changeUnreserved(engine).catch(() => {})) === 4) closed = engine.close();
  };
  assert.equal(await increment(act), undefined);
  await Promise.all([closed, ...ends]);
  assert.equal(engine.shardParts.shard.retryPriorities.hasExclusive, false);
});

test("the third attempt takes its turn behind a client's retry", async (t) => {
  const { engine, increment, assertCount } = await startCounter(t);
  const { retryPriorities } = engine.shardParts.shard;
  const everything = { reads: allKeysReadWriteSet.reads, writes: allKeysReadWriteSet.writes };
  const retry = retryPriorities.take(everything);
  const writes: Promise<unknown>[] = [];
  const disturb = () => writes.push(engine.bucket("b").updateOne({ _id: 1 }, change));
  const attempts = increment(disturb);
  await until(() => retryPriorities.overlapping(everything).length === 2);
  assert.equal(writes.length, 2);
  retry?.end();
  assert.equal(await attempts, 3);
  await Promise.all(writes);
  await assertCount(4);
});
