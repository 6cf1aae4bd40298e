import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { BucketCatalog } from "./catalog.ts";

const uuid = Buffer.alloc(16, 7);

test("the catalog returns the definition that is stored in the given view", async () => {
  const { shard } = await openTestShard();
  let changes = 0;
  const catalog = new BucketCatalog(() => changes++);
  const made = shard.run((tx) => catalog.create(tx, { namespaceId: 1, name: "b", uuid }));
  shard.run((tx) => catalog.create(tx, { namespaceId: 1, name: "a", uuid }));
  shard.run((tx) => catalog.create(tx, { namespaceId: 2, name: "c", uuid }));
  await shard.tipDurable();
  const snapshot = shard.snapshot();
  assert.deepEqual(catalog.find(snapshot, 1, "b"), made);
  const settings = { ...made.settings, validator: documentOf({ a: 1 }) };
  shard.run((tx) => catalog.save(tx, { ...made, settings }));
  shard.run((tx) => catalog.rename(tx, { ...made, settings }, { namespaceId: 1, name: "z" }));
  const namesIn = (view: typeof shard.tip) => Array.from(catalog.list(view, 1), ({ name }) => name);
  assert.deepEqual(
    [namesIn(snapshot), namesIn(shard.tip)],
    [
      ["a", "b"],
      ["a", "z"],
    ],
  );
  assert.equal(catalog.find(snapshot, 1, "b")?.settings.validator, undefined);
  assert.deepEqual(catalog.find(shard.tip, 1, "z")?.settings, settings);
  // The second lookup uses the cached definition.
  assert.equal(catalog.find(shard.tip, 1, "z"), catalog.find(shard.tip, 1, "z"));
  assert.equal(changes, 5);
  snapshot.release();
  await shard.close();
});

test("a definition keeps its objects while reads of an older snapshot alternate with newer ones", async () => {
  const { shard } = await openTestShard();
  const catalog = new BucketCatalog();
  const made = shard.run((tx) => catalog.create(tx, { namespaceId: 1, name: "b", uuid }));
  await shard.tipDurable();
  const snapshot = shard.snapshot();
  const settings = { ...made.settings, validator: documentOf({ a: 1 }) };
  shard.run((tx) => catalog.save(tx, { ...made, settings }));
  const newer = catalog.find(shard.tip, 1, "b");
  const older = catalog.find(snapshot, 1, "b");
  assert.deepEqual([older, newer], [made, { ...made, settings }]);
  assert.equal(catalog.find(shard.tip, 1, "b"), newer);
  assert.equal(catalog.find(snapshot, 1, "b"), older);
  snapshot.release();
  await shard.close();
});

test("ids are never reused, and the length of names is limited", async () => {
  const { shard } = await openTestShard();
  const catalog = new BucketCatalog();
  assert.deepEqual(
    [shard.run((tx) => catalog.allocateId(tx)), shard.run((tx) => catalog.allocateId(tx))],
    [1, 2],
  );
  for (const name of ["", "x".repeat(256), "a\0b"]) {
    const create = () => shard.run((tx) => catalog.create(tx, { namespaceId: 1, name, uuid }));
    assert.throws(create, (error) => mongoCodeOf(error) === 73);
  }
  await shard.close();
});
