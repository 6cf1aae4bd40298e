import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { BATCH_CHILDREN_PER_CHUNK } from "./batch-rows.ts";

test("children are listed in their order, over pages, chunks and a crash", async (t) => {
  const fixture = await EngineFixture.start(t);
  const ids = Array.from({ length: 2 * BATCH_CHILDREN_PER_CHUNK + 1 }, (_, n) => `${n}`);
  const children = ids.map((id) => ({ topic: "t", id, payload: "x" }));
  const join = { topic: "joins", id: "j", payload: "x" };
  await fixture.engine.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
  await fixture.engine.events.cancel({ topic: "t", ids: ["700"] });
  await fixture.kill();
  const { events } = fixture.engine;
  const first = await events.listBatchChildren({ id: "b", limit: 700 });
  const rest = await events.listBatchChildren({ id: "b", limit: 700, after: first.next });
  assert.deepEqual(
    [...first.items, ...rest.items].map(({ id }) => id),
    ids,
  );
  assert.deepEqual(
    rest.items.slice(0, 2).map(({ state }) => state),
    ["cancelled", "unfinished"],
  );
  assert.equal(rest.next, undefined);
  const invalid = events.listBatchChildren({ id: "b", after: "-1" });
  await assert.rejects(invalid, { code: "INVALID_ARGUMENT" });
});
