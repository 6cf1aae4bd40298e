import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { finishSteps } from "../../base/steps.ts";
import {
  countHashFields,
  deleteHashFields,
  getHashField,
  incrementHashField,
  readHashFields,
  scanHashFields,
  setHashFieldIfAbsent,
  setHashFields,
} from "./hashes.ts";

const value = Buffer.from("v");

test("setHashFields: names of any bytes and length are distinct fields", async () => {
  const db = await keysFixture();
  const long = "n".repeat(5000);
  const names = ["", "\0", "\0\u0001", "n", long, `${long}1`, long.slice(0, 900)];
  const fields = names.map((name) => [name, Buffer.from(name.slice(-3))] as const);
  for (const key of ["h", "h\0", "k".repeat(2000)]) {
    assert.equal(
      db.run((tx, keys) => setHashFields(tx, keys, { key, fields })),
      names.length,
    );
    assert.equal(
      db.run((tx, keys) => setHashFields(tx, keys, { key, fields })),
      0,
    );
    const listed = finishSteps(readHashFields(db.shard.tip, db.context(), key));
    assert.deepEqual(new Set(listed.map(([name]) => name)), new Set(names));
    for (const [name, content] of fields) {
      const found = getHashField(db.shard.tip, db.context(), { key, name });
      assert.deepEqual(found && Buffer.from(found), content);
    }
  }
});

test("scanHashFields: consecutive pages cover the whole hash", async () => {
  const db = await keysFixture();
  const key = "h";
  const names = Array.from({ length: 50 }, (_, at) => `f${at}`);
  db.run((tx, keys) =>
    setHashFields(tx, keys, { key, fields: names.map((name) => [name, value]) }),
  );
  const seen: string[] = [];
  for (let from: string | undefined = ""; from !== undefined;) {
    const page = scanHashFields(db.shard.tip, db.context(), { key, from, limit: 7 });
    seen.push(...page.items.map(([name]) => name));
    from = page.next;
  }
  assert.deepEqual(seen, names.toSorted());
});

test("deleteHashFields: a repeated name counts once, and deleting the last field deletes the key", async () => {
  const db = await keysFixture();
  const key = "h";
  db.run((tx, keys) =>
    setHashFields(tx, keys, {
      key,
      fields: [
        ["a", value],
        ["b", value],
      ],
    }),
  );
  assert.equal(
    db.run((tx, keys) => deleteHashFields(tx, keys, { key, names: ["a", "a", "x"] })),
    1,
  );
  assert.equal(countHashFields(db.shard.tip, db.context(), key), 1);
  assert.equal(
    db.run((tx, keys) => deleteHashFields(tx, keys, { key, names: ["b"] })),
    1,
  );
  assert.equal([...db.shard.tip.range("", undefined)].length, 1, "The count alone is left");
});

test("incrementHashField: creates the hash and field, and rejects overflow", async () => {
  const db = await keysFixture();
  const at = { key: "h", name: "n" };
  const largest = 2n ** 63n - 1n;
  const made = db.run((tx, where) => incrementHashField(tx, where, { ...at, by: largest }));
  assert.equal(made, largest);
  assert.throws(
    () => db.run((tx, where) => incrementHashField(tx, where, { ...at, by: 1n })),
    /would overflow/,
  );
  assert.equal(
    db.run((tx, where) => setHashFieldIfAbsent(tx, where, { ...at, value })),
    false,
  );
  assert.equal(countHashFields(db.shard.tip, db.context(), "h"), 1);
});
