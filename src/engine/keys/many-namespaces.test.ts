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
