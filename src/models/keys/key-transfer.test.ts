import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { must } from "../../base/assert.ts";
import { readKeyForTransfer, replaceKeyFromTransfer } from "./key-transfer.ts";
import { countKeys, countKeysWithExpiry } from "./keys.ts";
import { expiryPrefixEnd } from "./rows.ts";

test("replaceKeyFromTransfer() restores a key with its expiry and count, without notifications", async (t) => {
  const { engine: from } = await memoryEngine();
  const { engine: to } = await memoryEngine();
  t.after(() => Promise.all([from.close(), to.close()]));
  const key = "long".repeat(300);
  await from.keys.hash.set(key, { a: "1", b: "2", c: "3" });
  await from.keys.expire(key, 60_000);
  await to.keys.hash.set(key, { old: "1" });
  to.keyspaceEvents.setting = "KEAn";
  to.pubsub.subscribe("pattern", "*", { receive: () => assert.fail("It was told") });
  const source = from.openSession();
  const target = to.openSession();
  const { space } = source.keys();
  const header = must(source.view().get(space.header(key)));
  assert.equal(
    readKeyForTransfer(source.view(), space, { key, header, bytesMax: 1 }).fields.length,
    1,
  );
  const copy = readKeyForTransfer(source.view(), space, { key, header });
  target.write((tx) => replaceKeyFromTransfer(tx, target.keys(), { key, copy }));
  assert.deepEqual(await to.keys.hash.getAll(key), await from.keys.hash.getAll(key));
  assert.deepEqual(
    [countKeys(target.view(), space), countKeysWithExpiry(target.view(), space)],
    [1, 1],
  );
  target.write((tx) => replaceKeyFromTransfer(tx, target.keys(), { key, copy: undefined }));
  assert.deepEqual([...target.view().range(space.headers, expiryPrefixEnd)], []);
});
