/** Tests that feeds read only the changes of their scope, and still miss none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { seeds } from "../../../test/support/torture.ts";
import { until } from "../../../test/support/until.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { ChangeFeed } from "./documents-api.ts";

const HISTORY_LOST = 286;

async function start(t: TestContext) {
  const clock = new SimulatedClock();
  const { engine, documents, session } = await documentsDatabase(clock);
  t.after(() => engine.close());
  const { changes, shard } = documents.shardParts.parts;
  const write = (bucket: string, rows: readonly Record<string, unknown>[]) =>
    documents.insert(session.context, { bucket, documents: rows.map(encodeObject) });
  return {
    clock,
    session,
    changes,
    write,
    watch: (bucket?: string, after?: string) => documents.watch(session.context, { bucket, after }),
    markNamespace: () =>
      shard.execute((tx) => changes.add(tx, [{ kind: "watch", namespace: "global", bucket: "" }])),
    pruneAll: () => shard.execute((tx) => changes.prune(tx, Infinity)),
    settle: async () => {
      await session.settled();
      await waitForIdle();
    },
  };
}

async function readAll(feed: ChangeFeed, count = 1000): Promise<unknown[]> {
  const ids: unknown[] = [];
  for (;;) {
    const changes = await feed.next(count, 0);
    if (changes.length === 0) return ids;
    ids.push(...changes.map(({ id }) => id));
  }
}

test("a change wakes only the feeds of its scope, and the others advance their tokens", async (t) => {
  const { clock, changes, write, watch, settle } = await start(t);
  const [own, namespace] = [watch("own"), watch()];
  const others = Array.from({ length: 50 }, (_, n) => watch(`other${n}`));
  await settle();
  const timedOut = Promise.all(others.map((feed) => feed.next(10, 1_000)));
  const woken = Promise.all([own.next(10, 1_000), namespace.next(10, 1_000)]);
  const reads = t.mock.method(changes, "historyIn").mock;
  await write("own", [{ _id: 1 }]);
  for (const [change] of await woken) assert.equal(change?.id, 1);
  await settle();
  assert.equal(reads.callCount(), 2);
  await clock.advance(1_000);
  assert.deepEqual((await timedOut).flat(), []);
  for (const { token } of others) assert.equal(token, own.token);
});

test("the marker of a namespace's scope does not wake the feeds of its buckets", async (t) => {
  const { clock, changes, watch, settle, markNamespace } = await start(t);
  const [bucket, namespace] = [watch("b"), watch()];
  await settle();
  const timedOut = bucket.next(10, 1_000);
  const ended = assert.rejects(namespace.next(10, 1_000), { code: "NOT_FOUND" });
  const reads = t.mock.method(changes, "historyIn").mock;
  await markNamespace();
  await ended;
  await settle();
  assert.equal(reads.callCount(), 1);
  await clock.advance(1_000);
  assert.deepEqual(await timedOut, []);
});

test("pruning fails a feed only if it removes unread changes of its scope", async (t) => {
  const { write, watch, settle, pruneAll } = await start(t);
  const [busy, quiet] = [watch("busy"), watch("quiet")];
  await settle();
  const waiting = quiet.next(10, 60_000);
  await write("busy", numberedDocuments(1_200));
  await settle();
  await pruneAll();
  await write("quiet", [{ _id: 1 }]);
  assert.equal((await waiting)[0]?.id, 1);
  await assert.rejects(busy.next(10, 0), hasMongoCode(HISTORY_LOST));
});

test("a waiting feed's position follows the pruning, so that it can resume", async (t) => {
  const { clock, write, watch, settle, pruneAll } = await start(t);
  watch("busy").close();
  const quiet = watch("quiet");
  await settle();
  const waiting = quiet.next(10, 3_000_000);
  await write("busy", numberedDocuments(10));
  await settle();
  await pruneAll();
  await clock.advance(120_000);
  const resumed = watch("quiet", quiet.token);
  await write("quiet", [{ _id: 1 }]);
  for (const read of [waiting, resumed.next(10, 1_000)]) assert.equal((await read)[0]?.id, 1);
});

test("a feed fails if its changes are pruned before the scan reaches them", async (t) => {
  const { write, watch, settle, pruneAll } = await start(t);
  const [busy, quiet] = [watch("busy"), watch("quiet")];
  await settle();
  await Promise.all([write("busy", [{ _id: 1 }]), write("quiet", [{ _id: 1 }]), pruneAll()]);
  await write("busy", [{ _id: 2 }]);
  await settle();
  for (const feed of [busy, quiet])
    await assert.rejects(feed.next(10, 0), hasMongoCode(HISTORY_LOST));
});

test("closing a feed ends all reads that wait on it", async (t) => {
  const { watch, settle } = await start(t);
  const feed = watch("b");
  await settle();
  const reads = [feed.next(1, 60_000), feed.next(1, 60_000)];
  feed.close();
  await Promise.all(reads.map((read) => assert.rejects(read, { code: "CLOSED" })));
});

for (const seed of seeds(3)) {
  test(`waiting, slow and resumed feeds get each change of their scope once, seed ${seed}`, async (t) => {
    const { session, write, watch, settle } = await start(t);
    const random = new SeededRandom(seed);
    const scopes = ["a", "b", "c", undefined].map((bucket) => {
      const [waiting, slow, resumed] = [watch(bucket), watch(bucket), watch(bucket)];
      const got = { waiting: [] as unknown[], slow: [] as unknown[], resumed: [] as unknown[] };
      const follow = async (): Promise<void> => {
        for (;;) got.waiting.push(...(await waiting.next(7, 60_000)).map(({ id }) => id));
      };
      const ended = assert.rejects(follow(), { code: "CLOSED" });
      return { bucket, waiting, slow, resumed, got, ended, expected: [] as unknown[] };
    });
    let nextId = 0;
    for (let round = 0; round < 12; round++) {
      // A transaction stores its changes in chunks, which here have several buckets.
      if (random.below(2) === 0) await session.begin();
      const { transaction } = session;
      for (let left = random.below(200); left > 0; left--) {
        const bucket = "abc"[random.below(3)] as string;
        const rows = Array.from({ length: 1 + random.below(8) }, () => ({ _id: nextId++ }));
        await write(bucket, rows);
        for (const each of scopes)
          if ((each.bucket ?? bucket) === bucket) each.expected.push(...rows.map(({ _id }) => _id));
      }
      if (transaction !== undefined) await session.commit(transaction);
      await session.settled();
      for (const each of scopes) {
        each.got.slow.push(...(await each.slow.next(1 + random.below(50), 0)).map(({ id }) => id));
        each.got.resumed.push(...(await each.resumed.next(300, 0)).map(({ id }) => id));
        each.resumed.close();
        each.resumed = watch(each.bucket, each.resumed.token);
      }
    }
    await settle();
    for (const { waiting, slow, resumed, got, ended, expected } of scopes) {
      assert.deepEqual([...got.slow, ...(await readAll(slow))], expected);
      assert.deepEqual([...got.resumed, ...(await readAll(resumed))], expected);
      await until(() => got.waiting.length >= expected.length);
      assert.deepEqual(got.waiting, expected);
      waiting.close();
      await ended;
    }
  });
}
