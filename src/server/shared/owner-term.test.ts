import assert from "node:assert/strict";
import { test } from "node:test";
import { serveEngine } from "../../../test/support/served-engine.ts";
import { until } from "../../../test/support/until.ts";
import { withAllPermissions } from "./owner-term.ts";

for (const [size, value, backlogMiB] of [
  ["small", "x", 17],
  ["large", "x".repeat(100_000), 9],
] as const) {
  test(`another process's read follows its ${size} write that waits for the log`, async (t) => {
    const { engine, log, one, other } = await serveEngine(t, withAllPermissions);
    const { shard } = engine.shardParts;
    log.hold();
    shard.run((tx) => tx.put("backlog", Buffer.alloc(backlogMiB * 2 ** 20)));
    const bucket = one.bucket<{ _id: string; value: string }>("b");
    const calls = [bucket.insertOne({ _id: "k", value }), bucket.findOne({ _id: "k" })] as const;
    await until(() => shard.lastStorageWait !== undefined);
    // A call that overtakes needs a few round trips to do so.
    for (let trip = 0; trip < 5; trip++) await other.events.listTopics();
    log.release();
    assert.equal((await Promise.all(calls))[1]?.value, value);
  });
}
