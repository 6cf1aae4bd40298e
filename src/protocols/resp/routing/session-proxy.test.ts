import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("a client that does not read pauses its proxied sessions, and later gets all replies", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  const value = "x".repeat(1_000_000);
  await client.pipeline(["SET", b, value], ["SET", c, value]);
  client.pause();
  const answers = client.pipeline(
    ...Array.from({ length: 20 }, () => [`GET ${b}`, `GET ${c}`]).flat(),
  );
  await all.time.advance(100);
  const reads = [1, 2].map((shard) => all.engine(shard).keyspaceEvents.reads.hits);
  assert.ok(
    reads.every((count) => count > 0 && count < 8),
    String(reads),
  );
  client.resume();
  assert.ok((await all.until(answers)).every((answer) => answer === value));
});
