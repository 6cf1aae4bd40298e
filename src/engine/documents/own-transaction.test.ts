import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../open/open.ts";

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
    assert.equal(begun.mock.callCount(), Math.min(conflicts + 1, 3));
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
