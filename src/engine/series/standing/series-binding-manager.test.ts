/**
 * Tests that a binding writes one point per event, in the operation that acknowledges the event.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import {
  catalogObjectKindCodes,
  CatalogObjectStore,
} from "../../../models/series/catalog/catalog-objects.ts";
import { SeriesBindingManager } from "./series-binding-manager.ts";
import type { StoredSeriesBinding } from "../state/definition-contents.ts";

test("SeriesBindingManager writes only due events, each once", async () => {
  const events = await EventsShard.open({ partitions: 1, maxAttempts: 2 });
  const { shard, clock, model } = events;
  const kind = catalogObjectKindCodes.binding;
  const definitions = new CatalogObjectStore<StoredSeriesBinding>(kind, shard.tip);
  const warnings: string[] = [];
  const open = (): SeriesBindingManager =>
    new SeriesBindingManager({
      model,
      definitions,
      plan: ({ content }) => ({ topic: content.text, measurement: "m", tags: [], fields: [] }),
      clock,
      checkRoom: () => {},
      check: () => undefined,
      write: (tx, { name }, lines) => tx.put(`${name} ${lines}`, Buffer.from("point")),
      shown: ({ name }) => `"${name}"`,
      warn: (message) => warnings.push(message),
    });
  const runner = open();
  await shard.execute((tx) => {
    definitions.put(tx, { databaseId: 1, name: "b", content: { text: "orders" } });
  });
  runner.changed();
  const due = clock.now() + 1000;
  const event = (id: string, payload: string): Parameters<typeof events.publish>[0][number] => {
    return { topic: "orders", id, at: due, payload: Buffer.from(payload), meta: {} };
  };
  await events.publish([event("1", '{"v":1}'), event("2", "bad"), event("3", '{"v":3}')]);
  await clock.advance(10_000);
  const rows = (): string[] => Array.from(shard.tip.range("b ", "c"), ([key]) => key);
  assert.deepEqual(rows(), [`b m v=1 ${due}000000`, `b m v=3 ${due}000001`]);
  const group = model.groups.get(model.catalog.get("orders"), "binding:1:b");
  assert.equal(group.deadLetters, 1);
  runner.close();
  await events.publish([event("4", '{"v":4}')]);
  await clock.advance(10_000);
  assert.equal(rows().length, 2);
  const again = open();
  again.changed();
  await clock.advance(10_000);
  assert.match(rows().at(-1) ?? "", new RegExp(`^b m v=4 ${due}5`));
  // The binding ends with its topic, and resumes when the topic is created again.
  await shard.execute((tx) => model.catalog.remove(tx, "orders"));
  await clock.advance(10_000);
  assert.deepEqual(warnings.splice(0), ['Binding "b" ended: Topic orders was deleted']);
  assert.equal(model.catalog.find("orders"), undefined);
  await events.publish([event("5", '{"v":5}')]);
  await clock.advance(10_000);
  assert.match(rows().at(-1) ?? "", /^b m v=5 /);
  assert.deepEqual([again.problems()({ databaseId: 1, name: "b" }), warnings], [undefined, []]);
  again.close();
  await clock.advance(0);
  await events.close();
});
