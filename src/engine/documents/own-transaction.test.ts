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
