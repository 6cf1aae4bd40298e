import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import type { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { seeds } from "../../../test/support/torture.ts";

type Fields = Record<string, unknown>;
/** The bucket on shard 2. */
const bucket = "accounts2";

/** The shard's own bucket, without any routing. */
function on(all: SimulatedShards, shard: number, session = all.engine(shard).openSession()) {
  const { documents } = all.engine(shard);
  const { calls } = documents.shardParts;
  const own = { bucket: `accounts${shard}` };
  const settled = async <T>(result: T) => (await result, await session.settled(), result);
  return {
    documents,
    session,
    insert: (...rows: Fields[]) => {
      return settled(calls.insert(session.context, { ...own, documents: rows.map(encodeObject) }));
    },
    add: (_id: number, n: number) => {
      const filter = documentOf({ _id });
      const update = documentOf({ $inc: { n } });
      return settled(calls.update(session.context, { ...own, filter, update, isMulti: false }));
    },
    find: async (fields: Fields = {}) => {
      return drainCursor(await calls.find(session.context, { ...own, filter: documentOf(fields) }));
    },
  };
}

async function start(t: TestContext, plan: { seed?: number; delayMsMax?: number } = {}) {
  const db = await BucketShards.start(t, plan);
  const { all } = db;
  for (const shard of [1, 2]) {
    const { insert } = on(all, shard);
    const indexes = [{ key: { name: 1 }, name: "name", unique: true }];
    await db.run({ createIndexes: `accounts${shard}`, indexes });
    await db.move(`accounts${shard}`, shard);
    await all.until(insert(...[1, 2, 3].map((_id) => ({ _id, name: `n${_id}`, n: 0 }))));
  }
  return all;
}

async function begin(all: SimulatedShards) {
  const coordinator = all.shards(0).coordinate(all.engine(0).openSession());
  await coordinator.begin();
  const at = (shard: number, isWrite = true) => {
    coordinator.use(shard, isWrite);
    return on(all, shard, must(all.shards(shard).branches.find(0, coordinator.client)).session);
  };
  return { at, commit: () => coordinator.end().finally(() => coordinator.close()) };
}

/** Shard 2 has prepared. Shard 1, the commit-point shard, is paused before it commits. */
async function inDoubt(all: SimulatedShards) {
  const { at, commit } = await all.until(begin(all));
  await at(1).add(1, -5);
  await at(2).add(1, 5);
  await at(2).find({ _id: 2 });
  await at(2).insert({ _id: 4, name: "new" });
  all.processes[1]?.clock.pause();
  const committed = commit().then(
    () => true,
    () => false,
  );
  await all.settle();
  return { committed };
}

for (const isRestarted of [false, true]) {
  test(`a prepared transaction holds only its documents; restart: ${isRestarted}`, async (t) => {
    const all = await start(t);
    const feed = on(all, 0).documents.watch(on(all, 0).session.context, { bucket });
    const after = feed.token;
    feed.close();
    await all.settle();
    const { committed } = await inDoubt(all);
    if (isRestarted) await all.restart(2, "power loss");
    await all.until(on(all, 2).add(3, 1));
    await all.until(on(all, 2).insert({ _id: 5, name: "other" }));
    const duplicate = on(all, 2).insert({ _id: 6, name: "new" });
    const waiting = [on(all, 2).add(1, 1), on(all, 2).add(2, 1), duplicate];
    for (const write of waiting) assert.ok(await all.isPending(write));
    all.processes[1]?.clock.resume();
    await all.until(Promise.all([committed, ...waiting]));
    assert.match(String((await duplicate).failed[0]?.error), /duplicate key/);
    const { documents, session, find } = on(all, 2);
    assert.deepEqual(await find({ name: "n1" }), [{ _id: 1, name: "n1", n: 6 }]);
    assert.equal((await documents.stats(session.context, bucket)).documents, 5);
    const resumed = on(all, 0).documents.watch(on(all, 0).session.context, { bucket, after });
    const changes = await all.until(resumed.next(100, 0));
    assert.deepEqual(
      changes.map(({ id }) => id),
      [3, 5, 1, 4, 1, 2],
    );
  });
}

test("an aborted transaction leaves no documents, counts or locks", async (t) => {
  const all = await start(t);
  const { committed } = await inDoubt(all);
  await all.restart(1, "power loss");
  assert.equal(await committed, false);
  const { documents, session, insert, find } = on(all, 2);
  assert.equal((await all.until(insert({ _id: 6, name: "new" }))).inserted, 1);
  assert.deepEqual(await find({ n: 5 }), []);
  assert.equal((await documents.stats(session.context, bucket)).documents, 4);
});

test("a feed that starts in the past has the unwatched writes of a prepared transaction", async (t) => {
  const all = await start(t);
  await all.time.advance(10);
  const from = all.time.now();
  const { committed } = await inDoubt(all);
  all.processes[1]?.clock.resume();
  assert.ok(await all.until(committed));
  const { documents, session } = on(all, 2);
  const changes = await all.until(
    documents.watch(session.context, { bucket, from }).next(100, 100),
  );
  assert.deepEqual(
    changes.map(({ kind, id }) => [kind, id]),
    [
      ["update", 1],
      ["insert", 4],
    ],
  );
});

test("a transaction that has read held documents conflicts when they change", async (t) => {
  const all = await start(t);
  const reader = await all.until(begin(all));
  await inDoubt(all);
  await reader.at(2).find({ _id: 1 });
  await reader.at(2).add(3, 1);
  const committed = reader.commit();
  assert.ok(await all.isPending(committed));
  all.processes[1]?.clock.resume();
  await assert.rejects(all.until(committed), { code: "CONFLICT" });
});

test("a move cannot fence a bucket under a prepared write, also of a snapshot", async (t) => {
  const all = await start(t);
  const { at, commit } = await all.until(begin(all));
  at(2).documents.useSnapshotIsolation(at(2).session.context);
  for (const shard of [1, 2]) await at(shard).add(1, 5);
  all.processes[1]?.clock.pause();
  const committed = commit();
  await all.settle();
  const {
    shard,
    buckets: { catalog },
  } = all.engine(2).documents.shardParts.parts;
  const definition = must(catalog.find(shard.tip, on(all, 2).session.namespace.id, bucket));
  assert.throws(() => shard.run((tx) => catalog.save(tx, definition)), /locked by a cross-shard/);
  all.processes[1]?.clock.resume();
  await all.until(committed);
});

test("a write waits for an undecided transaction for a limited time", async (t) => {
  const all = await start(t);
  await inDoubt(all);
  await assert.rejects(all.until(on(all, 2).add(1, 1), 500), /locked by a cross-shard/);
});

for (const seed of seeds(2)) {
  test(`transfers between shards keep their sum for every reader, seed ${seed}`, async (t) => {
    const all = await start(t, { seed, delayMsMax: 3 });
    const sumOf = (rows: readonly unknown[]) => {
      return (rows as { n: number }[]).reduce((sum, { n }) => sum + n, 0);
    };
    const client = async (isReader: boolean): Promise<void> => {
      for (let done = 0; done < 10;) {
        const { at, commit } = await begin(all);
        let sum = 0;
        for (const [shard, n] of [
          [1, -1],
          [2, 1],
        ] as const) {
          if (isReader) sum += sumOf(await at(shard, false).find());
          else await at(shard).add(1 + all.random.below(3), n);
        }
        const error = await commit().then(
          () => undefined,
          (thrown: unknown) => thrown,
        );
        if (isCronosError(error, "CONFLICT")) continue;
        assert.deepEqual([error, sum], [undefined, 0]);
        done++;
      }
    };
    await all.until(Promise.all([false, false, false, true, true].map(client)));
    assert.deepEqual([sumOf(await on(all, 1).find()), sumOf(await on(all, 2).find())], [-30, 30]);
  });
}

test("an update that is repeated after a prepared transaction is counted once", async (t) => {
  const all = await start(t);
  await inDoubt(all);
  const added = on(all, 2).add(1, 1);
  assert.ok(await all.isPending(added));
  all.processes[1]?.clock.resume();
  const { matched, modified, changedIds } = await all.until(added);
  assert.deepEqual({ matched, modified, changedIds }, { matched: 1, modified: 1, changedIds: [1] });
});
