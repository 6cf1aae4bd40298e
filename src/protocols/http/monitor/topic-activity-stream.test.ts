import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { streamTopicActivity } from "./topic-activity-stream.ts";

for (const count of [1, 3]) {
  test(`streamTopicActivity() fails when its namespace is moved: ${count} shards`, async (t) => {
    const all = await SimulatedShards.start(t, { count });
    const engine = all.engine(0);
    await all.until(engine.namespaces.create("a.b"));
    await all.until(engine.eventsOf("a.b").createGroup("g", "t"));
    const { body } = streamTopicActivity(engine.monitors.of("a.b"), "t", all.time);
    assert.ok(body instanceof Readable);
    await all.until(engine.namespaces.move("a", "c"));
    assert.match(await all.until(text(body)), /event: end\ndata: .*No such namespace/);
  });
}
