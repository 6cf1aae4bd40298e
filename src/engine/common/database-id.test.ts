import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";

test("databaseId() is stable across restarts and differs between databases", async (t) => {
  const db = await EngineFixture.start(t);
  const id = db.engine.admin.databaseId();
  assert.match(String(id), /^[\da-f]{12}$/);
  await db.publish("a");
  await db.restart();
  assert.equal(db.engine.admin.databaseId(), id);
  const { engine } = await memoryEngine();
  t.after(() => engine.close());
  assert.notEqual(engine.admin.databaseId(), id);
});
