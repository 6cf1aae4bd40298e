import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { must } from "../../base/assert.ts";
import { copyOf, replaceKey } from "./key-copies.ts";
import { countKeys, countTimedKeys } from "./keys.ts";
import { expiryPrefixEnd } from "./rows.ts";

test("replaceKey() makes a key of its copy, with expiry and count, and tells nobody", async (t) => {
  const [{ engine: from }, { engine: to }] = [await memoryEngine(), await memoryEngine()];
  t.after(() => Promise.all([from.close(), to.close()]));
  const key = "long".repeat(300);
  await from.keys.hash.set(key, { a: "1", b: "2", c: "3" });
  await from.keys.expire(key, 60_000);
  await to.keys.hash.set(key, { old: "1" });
  to.keyspaceEvents.setting = "KEAn";
  to.pubsub.subscribe("pattern", "*", { receive: () => assert.fail("It was told") });
  const [source, target] = [from.openSession(), to.openSession()];
  const { space } = source.keys();
  const header = must(source.view().get(space.header(key)));
  assert.equal(copyOf(source.view(), space, { key, header, bytesMax: 1 }).fields.length, 1);
  const copy = copyOf(source.view(), space, { key, header });
  target.write((tx) => replaceKey(tx, target.keys(), { key, copy }));
  assert.deepEqual(await to.keys.hash.getAll(key), await from.keys.hash.getAll(key));
  assert.deepEqual([countKeys(target.view(), space), countTimedKeys(target.view(), space)], [1, 1]);
  target.write((tx) => replaceKey(tx, target.keys(), { key, copy: undefined }));
  assert.deepEqual([...target.view().range(space.headers, expiryPrefixEnd)], []);
});
