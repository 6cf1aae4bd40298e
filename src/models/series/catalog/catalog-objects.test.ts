/** Tests the ordering, updating, persistence and rollback of definitions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode, openTestShard } from "../../../../test/support/test-shard.ts";
import { catalogObjectKindCodes, CatalogObjectStore } from "./catalog-objects.ts";

interface Content {
  readonly text: string;
}

const names = (definitions: CatalogObjectStore<Content>, database?: number): string[] =>
  definitions.list(database).map(({ name, content }) => `${name}=${content.text}`);

test("CatalogObjectStore lists in creation order, also after reopening", async () => {
  const { shard } = await openTestShard();
  const kind = catalogObjectKindCodes.subscription;
  const definitions = new CatalogObjectStore<Content>(kind, shard.tip);
  const put = (databaseId: number, name: string, text: string): Promise<void> =>
    shard.execute((tx) => definitions.put(tx, { databaseId, name, content: { text } }));
  await put(1, "z", "first");
  await put(2, "b", "second");
  await put(1, "a", "third");
  await put(1, "z", "changed");
  for (const each of [definitions, new CatalogObjectStore<Content>(kind, shard.tip)]) {
    assert.deepEqual(names(each), ["z=changed", "b=second", "a=third"]);
    assert.deepEqual(names(each, 1), ["z=changed", "a=third"]);
    assert.deepEqual(each.get(2, "b"), { text: "second" });
    assert.equal(each.get(3, "b"), undefined);
  }
  assert.deepEqual(names(new CatalogObjectStore(catalogObjectKindCodes.binding, shard.tip)), []);
  await shard.execute((tx) => definitions.removeAll(tx, 1));
  assert.deepEqual(names(definitions), ["b=second"]);
});

test("CatalogObjectStore undoes the changes of an operation that throws", async () => {
  const { shard } = await openTestShard();
  const definitions = new CatalogObjectStore<Content>(catalogObjectKindCodes.binding, shard.tip);
  const content = { text: "kept" };
  await shard.execute((tx) => definitions.put(tx, { databaseId: 1, name: "a", content }));
  const failing = shard.execute((tx) => {
    definitions.put(tx, { databaseId: 1, name: "a", content: { text: "lost" } });
    definitions.put(tx, { databaseId: 1, name: "b", content });
    assert.equal(definitions.remove(tx, 1, "a"), true);
    throw new RangeError("no");
  });
  await assert.rejects(failing, RangeError);
  assert.deepEqual(names(definitions), ["a=kept"]);
});

test("CatalogObjectStore refuses names that are empty or too long", async () => {
  const { shard } = await openTestShard();
  const definitions = new CatalogObjectStore<Content>(catalogObjectKindCodes.binding, shard.tip);
  for (const name of ["", "x".repeat(256)]) {
    const content = { text: "" };
    const put = shard.execute((tx) => definitions.put(tx, { databaseId: 1, name, content }));
    await assert.rejects(put, hasCode("INVALID_ARGUMENT"));
  }
});

test("saveProgress() is stored and undone like put(), but keeps the version", async () => {
  const { shard } = await openTestShard();
  const kind = catalogObjectKindCodes.binding;
  const definitions = new CatalogObjectStore<{ seen: number }>(kind, shard.tip);
  const at = (seen: number) => ({ databaseId: 1, name: "a", content: { seen } });
  await shard.execute((tx) => definitions.put(tx, at(1)));
  const { version } = definitions;
  await shard.execute((tx) => definitions.saveProgress(tx, at(2)));
  const failing = shard.execute((tx) => {
    definitions.saveProgress(tx, at(3));
    throw new Error("undone");
  });
  await assert.rejects(failing, /undone/);
  assert.equal(definitions.version, version);
  for (const each of [definitions, new CatalogObjectStore(kind, shard.tip)]) {
    assert.deepEqual(
      each.list(1).map(({ content }) => content),
      [{ seen: 2 }],
    );
  }
});
