import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../open/open.ts";
import { withCallOrder } from "../library/ordered-database.ts";

/** More than one slice handles. */
const COUNT = 9_000;

async function openWithChildren(t: TestContext) {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, namespaces, clock } = engine.shardParts;
  await shard.execute((tx) => {
    for (let at = 0; at < COUNT; at++) namespaces.create(tx, `a.n${at}`);
  });
  const turn = () => new Promise((resolve) => clock.soon(() => resolve("turn")));
  return { engine, ordered: withCallOrder(engine).namespaces, turn };
}

test("namespaces.list() pauses, and returns the state in which it began", async (t) => {
  const { ordered, turn } = await openWithChildren(t);
  const listed = ordered.list("a");
  const created = ordered.create("a.z");
  assert.equal(await Promise.race([listed, turn()]), "turn");
  await created;
  assert.equal((await listed).length, COUNT);
});

test("namespaces.move() pauses before later calls, and notices a new deep namespace", async (t) => {
  const { engine, ordered, turn } = await openWithChildren(t);
  const calls = Promise.all([ordered.move("a", "b.c"), ordered.exists("b.c.n1")]);
  assert.equal(await Promise.race([calls, turn()]), "turn");
  assert.deepEqual(await calls, [undefined, true]);
  const refused = assert.rejects(ordered.move("b.c", "d.e.f"), { code: "INVALID_ARGUMENT" });
  await engine.namespaces.create("b.c.n0.x.x.x.x.x.x.x");
  await refused;
  assert.equal(await ordered.exists("b.c.n1"), true);
});

test("namespaces.purge() deletes a limited number of topics in each operation", async (t) => {
  const engine = await open(":memory:");
  t.after(() => engine.close());
  const { shard, topics } = engine.shardParts;
  const events = Array.from({ length: 70 }, (_, n) => ({
    topic: `t${n}`,
    id: "e",
    payload: "x",
    in: 1e7,
  }));
  for (const path of ["a.b", "a.c"]) {
    await engine.namespaces.create(path);
    await engine.namespace(path).events.publishBatch(events);
  }
  const join = { topic: "join", id: "j", payload: "x", in: 0 };
  const children = events.slice(0, 55).map((event) => ({ ...event, id: "child" }));
  await engine.transactAsync((tx) => tx.eventsIn("a.c").startBatch({ id: "b", children, join }));
  await engine.namespaces.remove("a");
  const steps = new Map<number, number>();
  topics.model.onTopicRemoved = () => steps.set(shard.written, (steps.get(shard.written) ?? 0) + 1);
  await engine.namespaces.purge("a");
  // Each of the 56 topics of the batch counts as three.
  assert.deepEqual([...steps.values()], [50, 20 + 10, 17, 17, 11 + 15 + 1]);
  assert.deepEqual([...topics.model.catalog.topics()], []);
});
