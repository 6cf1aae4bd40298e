/** Tests the commit and the change feeds of dropAll() with many buckets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { OperationTransaction } from "../../shard/operation.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";
import { open } from "../open/open.ts";
import type { ChangeFeed, WatchRequest } from "./documents-api.ts";

const COUNT = 600;
const names = Array.from({ length: COUNT }, (_, at) => `b${at}`).sort();

async function openWithBuckets(t: TestContext) {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { documents } = engine;
  await Promise.all(names.map((name) => engine.bucket(name).insert({})));
  const { context } = engine.openSession();
  const watch = (request: WatchRequest): ChangeFeed => {
    const feed = documents.watch(engine.openSession().context, request);
    t.after(() => feed.close());
    return feed;
  };
  return { engine, watch, dropAll: async () => documents.dropAll(context) };
}

async function readToEnd(feed: ChangeFeed): Promise<string[]> {
  const all: string[] = [];
  while (!feed.isEnded) {
    for (const { kind, bucket } of await feed.next(100, 60_000))
      all.push(kind === "drop" ? `drop ${bucket}` : kind);
  }
  return all;
}

for (const isWatched of [false, true]) {
  test(`the commit of dropAll() has no work for each ${isWatched ? "watched" : "unwatched"} bucket`, async (t) => {
    const { watch, dropAll } = await openWithBuckets(t);
    if (isWatched) await watch({}).next(1, 0);
    const calls = [
      t.mock.method(InteractiveTransaction.prototype, "assume"),
      ...(["reserve", "put", "useReserve", "onApplied", "onDurable"] as const).map((name) => {
        return t.mock.method(OperationTransaction.prototype, name);
      }),
    ];
    await dropAll();
    const count = calls.reduce((sum, { mock }) => sum + mock.callCount(), 0);
    assert.ok(count < COUNT / 2, `${count} calls`);
  });
}

for (const start of ["before", "in the first pause of", "just before the commit of"]) {
  for (const bucket of [undefined, "b1"]) {
    test(`a watch of ${bucket ?? "the namespace"} ${start} dropAll() gets each drop once`, async (t) => {
      const { watch, dropAll } = await openWithBuckets(t);
      let feed = start === "before" ? watch({ bucket }) : undefined;
      const { commit, pause } = InteractiveTransaction.prototype;
      if (start.includes("pause")) {
        t.mock.method(
          InteractiveTransaction.prototype,
          "pause",
          function (this: InteractiveTransaction, ...args: Parameters<typeof pause>) {
            feed ??= watch({ bucket });
            return pause.apply(this, args);
          },
        );
      }
      t.mock.method(
        InteractiveTransaction.prototype,
        "commit",
        function (this: InteractiveTransaction, ...args: Parameters<typeof commit>) {
          feed ??= watch({ bucket });
          return commit.apply(this, args);
        },
      );
      await dropAll();
      assert.ok(feed);
      const drops = bucket
        ? [`drop ${bucket}`]
        : [...names.map((it) => `drop ${it}`), "dropDatabase"];
      assert.deepEqual(await readToEnd(feed), [...drops, "invalidate"]);
    });
  }
}

for (const bucket of [undefined, "b1"]) {
  test(`a later watch of ${bucket ?? "the namespace"} cannot start before dropAll()`, async (t) => {
    const { engine, watch, dropAll } = await openWithBuckets(t);
    const from = engine.shardParts.clock.now();
    await dropAll();
    await assert.rejects(async () => watch({ bucket, from }).next(1, 0), /no longer|history/i);
  });
}

test("a watch of a bucket that starts after its end by dropAll() is not ended again", async (t) => {
  const { engine, watch, dropAll } = await openWithBuckets(t);
  const ended = watch({ bucket: "b1" });
  await dropAll();
  assert.deepEqual(await readToEnd(ended), ["drop b1", "invalidate"]);
  await engine.bucket("b1").insert({});
  const [change] = await watch({ bucket: "b1", after: ended.token }).next(1, 60_000);
  assert.equal(change?.kind, "insert");
});

test("dropAll() does not end the watch of a bucket that does not exist", async (t) => {
  const { engine, watch, dropAll } = await openWithBuckets(t);
  const feed = watch({ bucket: "later" });
  await dropAll();
  await engine.bucket("later").insert({});
  const [change] = await feed.next(1, 60_000);
  assert.equal(change?.kind, "insert");
});
