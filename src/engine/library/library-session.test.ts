import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";

test("LibrarySession works in its transaction until commit()", async () => {
  const { engine } = await memoryEngine();
  await engine.namespaces.create("shop");
  const conversation = engine.converse();
  await assert.rejects(conversation.namespace("shop").keys.get("k"), { code: "INVALID_ARGUMENT" });
  await conversation.begin();
  const { keys, zmap } = conversation.namespace("shop");
  await keys.set("k", "1");
  await zmap.set("z", "1");
  assert.equal(String(await keys.get("k")), "1");
  assert.equal(await engine.namespace("shop").keys.get("k"), undefined);
  await conversation.commit("token");
  assert.equal(String(await engine.namespace("shop").keys.get("k")), "1");
  await conversation.commit("token");
  await assert.rejects(conversation.commit("other"), { code: "CONFLICT" });
  await engine.close();
});

test("LibrarySession names a key that others have changed, and its namespace", async () => {
  const { engine } = await memoryEngine();
  await engine.namespaces.create("shop");
  const conversation = engine.converse();
  await conversation.begin();
  await conversation.namespace("shop").keys.increment("k");
  await engine.namespace("shop").keys.set("k", "1");
  await assert.rejects(conversation.commit("token"), /: key k in namespace shop$/);
  await engine.close();
});

test("LibrarySession discards its writes on rollback(), begin() and close()", async () => {
  const { engine } = await memoryEngine();
  const conversation = engine.converse();
  for (const forget of ["rollback", "begin", "close"] as const) {
    await conversation.begin();
    await conversation.namespace("global").keys.set("k", "1");
    await conversation[forget]();
  }
  assert.equal(await engine.keys.get("k"), undefined);
  assert.equal((await engine.stats()).transactionsOpen, 0);
  await engine.close();
});
