import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { expiryOfKey } from "./generic.ts";
import { getHashField, setHashFields } from "./hashes.ts";
import { STRING_BYTES_MAX } from "./key-error.ts";
import { countKeys } from "./keys.ts";
import {
  appendString,
  editString,
  getStringAndSetExpiry,
  getString,
  incrementString,
  overwriteStringRange,
  setStringsIfAllAbsent,
  setString,
  setStringWithOptions,
  substring,
} from "./strings.ts";
import { finishSteps } from "../../base/steps.ts";

const bytes = (text: string): Buffer => Buffer.from(text);

test("setString: replaces a hash and all its fields", async () => {
  const db = await keysFixture();
  const key = "k";
  db.run((tx, keys) => setHashFields(tx, keys, { key, fields: [["f", bytes("1")]] }));
  db.run((tx, keys) => setString(tx, keys, { key, value: bytes("text") }));
  assert.equal(getString(db.shard.tip, db.context(), key)?.toString(), "text");
  assert.throws(() => getHashField(db.shard.tip, db.context(), { key, name: "f" }), /WRONGTYPE/);
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value: bytes("v"), expiry: 1 }));
  db.run((tx, keys) => setHashFields(tx, keys, { key, fields: [["g", bytes("2")]] }));
  assert.equal(getHashField(db.shard.tip, db.context(), { key, name: "f" }), undefined);
  assert.equal(countKeys(db.shard.tip, db.context().space), 1);
});

test("setString: a string that is too long is refused before anything is changed", async () => {
  const db = await keysFixture();
  const key = "k";
  db.run((tx, keys) => setString(tx, keys, { key, value: bytes("old") }));
  db.run((tx, keys) => {
    const value = Buffer.alloc(STRING_BYTES_MAX + 1);
    assert.throws(() => setString(tx, keys, { key, value }), /maximum allowed size/);
    const offset = STRING_BYTES_MAX;
    const write = { key, offset, value: bytes("x") };
    assert.throws(() => overwriteStringRange(tx, keys, write), /maximum allowed size/);
    assert.equal(getString(tx, keys, key)?.toString(), "old");
  });
});

test("setStringWithOptions: a time that has passed removes the key", async () => {
  const db = await keysFixture();
  const key = "k";
  const value = bytes("v");
  db.run((tx, keys) => setString(tx, keys, { key, value }));
  const past = db.clock.now() - 1;
  const set = db.run((tx, keys) =>
    setStringWithOptions(tx, keys, { key, value, expiry: past, wantsOld: true }),
  );
  assert.deepEqual([set.stored, set.old?.toString()], [true, "v"]);
  assert.equal(countKeys(db.shard.tip, db.context().space), 0);
});

test("appendString, incrementString: keep the expiry", async () => {
  const db = await keysFixture();
  const key = "k";
  const expiry = db.clock.now() + 1000;
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value: bytes("1"), expiry }));
  db.run((tx, keys) => appendString(tx, keys, { key, value: bytes("2") }));
  assert.equal(
    db.run((tx, keys) => incrementString(tx, keys, { key, by: 30n })),
    42n,
  );
  assert.equal(expiryOfKey(db.shard.tip, db.context(), key), expiry);
  db.run((tx, keys) => getStringAndSetExpiry(tx, keys, { key, expiry: "none" }));
  assert.equal(expiryOfKey(db.shard.tip, db.context(), key), -1);
});

test("setStringsIfAllAbsent: an expired key is absent", async () => {
  const db = await keysFixture();
  const value = bytes("v");
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key: "a", value, expiry: keys.now + 5 }));
  const pairs = [
    ["a", value],
    ["b", value],
  ] as const;
  assert.equal(
    db.run((tx, keys) => finishSteps(setStringsIfAllAbsent(tx, keys, pairs))),
    false,
  );
  db.clock.step(5);
  assert.equal(
    db.run((tx, keys) => finishSteps(setStringsIfAllAbsent(tx, keys, pairs))),
    true,
  );
});

test("substring: clamps positions past the end", () => {
  const value = bytes("Hello");
  assert.equal(substring(value, -3, 99).toString(), "llo");
  assert.equal(substring(value, -99, 1).toString(), "He");
  assert.equal(substring(value, 5, 9).length, 0);
  assert.equal(substring(Buffer.alloc(0), 0, -1).length, 0);
});

test("editString: bytes that stay as they are do not count as a change", async () => {
  const db = await keysFixture();
  const fill = (lengthMin: number, byte: number): Buffer => {
    return db.run((tx, keys) => {
      const edit = editString(tx, keys, { key: "k", lengthMin });
      edit.bytes.fill(byte);
      edit.save();
      return edit.bytes;
    });
  };
  const rounds = [
    [0, 0],
    [0, 0],
    [2, 0],
    [1, 0],
    [2, 7],
  ] as const;
  for (const [length, byte] of rounds) fill(length, byte);
  await db.pass(0);
  assert.equal(db.told.length, 3);
  assert.deepEqual(getString(db.shard.tip, db.context(), "k"), Buffer.from([7, 7]));
});
