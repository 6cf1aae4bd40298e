import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { searchEvents } from "./event-search.ts";
import type { EventSelectorInput } from "./select.ts";
import { compileEventSelector } from "./select.ts";
import { findStoredEvent } from "../topics/lookup.ts";

const topic = "t";

/**
 * Sets up finished, failed, ready and pending events. `find` returns the ids that a search finds.
 */
async function opened(t: TestContext) {
  const db = await EventsShard.open({ partitions: 2, maxAttempts: 9 });
  t.after(() => db.close());
  const { model, clock, shard } = db;
  const at = clock.now();
  const events = ["done", "failed", "due"].map((id) => ({ topic, id, at, payload: "x" }));
  const { inbox, member } = await (async () => {
    await db.publish(events.slice(0, 2));
    return subscribeInbox(model);
  })();
  for (const { deliveryId, events: handed } of inbox.deliveries) {
    const isDone = Buffer.from(handed[0]?.bytes ?? "").includes("done");
    await model.responses.settle(deliveryId, isDone ? { ok: true } : { ok: false, error: "no" });
  }
  await model.consumers.leave(member, { kind: "closed" });
  await db.publish([...events.slice(2), { topic, id: "later", at: at + 5000, payload: "x" }]);
  const find = (selector: Omit<EventSelectorInput, "topic">) => {
    const unknown = new Set<string>();
    const wanted = {
      topic: model.catalog.get(topic),
      selection: compileEventSelector({ topic, ...selector }),
      unknown,
    };
    const views = { tip: shard.tip, view: shard.durable };
    const found = new Set<string>();
    for (const step of searchEvents(views, model.dedup.index, wanted)) {
      for (const offset of step?.offsets ?? []) {
        const stored = step && findStoredEvent(shard.tip, step.partition, offset);
        found.add(stored?.bytes.toString("utf8", stored.idStart, stored.idEnd) ?? "?");
      }
    }
    return { found: [...found].sort().join(" "), unknown: [...unknown].join(" ") };
  };
  return { find };
}

test("searchEvents() by ids finds stored events and reports the unknown ids", async (t) => {
  const { find } = await opened(t);
  const ids = ["done", "failed", "due", "later", "x", "y"];
  assert.deepEqual(find({ ids }), { found: "done due failed later", unknown: "x y" });
});

test("searchEvents() by prefix finds unfinished events in every state", async (t) => {
  const { find } = await opened(t);
  const { found } = find({ prefix: "" });
  for (const id of ["failed", "due", "later"]) assert.ok(found.includes(id), `${id} in ${found}`);
  assert.equal(find({ prefix: "f" }).found, "failed");
});
