import assert from "node:assert/strict";
import { test } from "node:test";
import { collectItems } from "../../../test/support/library-database.ts";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";

const event = (id: string | number) => ({ topic: "t", id: String(id), payload: "x", in: 60_000 });

test("consecutive publishes of a transaction are stored together, and in order", async (t) => {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  await engine.events.configureTopic("t", { partitions: 1 });
  await engine.events.publish(event(0));
  const published: number[] = [];
  engine.shardParts.topics.model.onPublished = (_, events) => published.push(events);
  const ids = Array.from({ length: 2200 }, (_, n) => String(n));
  await engine.transactAsync(async (tx) => {
    for (const id of [...ids.slice(0, 1600), "1599"]) await tx.events.publish(event(id));
    await tx.events.publish(event(1600), { replace: true });
    for (const id of ids.slice(1601)) await tx.events.publish(event(id));
  });
  assert.deepEqual(published, [999, 600, 1, 599]);
  const stored = await collectItems(engine.events.replay({ topic: "t" }));
  assert.deepEqual(
    stored.map(({ id }) => id),
    ids,
  );
});
