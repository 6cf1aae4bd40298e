import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { finishSteps } from "../../base/steps.ts";
import type { KeysFixture } from "../../../test/support/keys-fixture.ts";
import { findKeyIntegrityFaults } from "./check-keys.ts";
import { countHashFields, readHashFields, setHashFields } from "./hashes.ts";
import { countKeys, putKeyCounts } from "./keys.ts";
import { getString, setString, setStringWithOptions } from "./strings.ts";

const value = Buffer.from("v");
/** An expiry time that the test never reaches. */
const EXPIRY = Date.UTC(2090, 0, 1);
const long = "long".repeat(300);

/** Keys of all kinds, whose names are easily confused. */
async function filled(): Promise<KeysFixture> {
  const db = await keysFixture();
  db.run((tx, keys) => {
    for (const key of ["h", "h\0", long]) {
      setHashFields(tx, keys, {
        key,
        fields: [
          ["a", value],
          ["b\0", value],
          [long, value],
        ],
      });
    }
    setString(tx, keys, { key: "s", value });
    for (const key of ["timed", `${long}2`])
      setStringWithOptions(tx, keys, { key, value, expiry: EXPIRY });
  });
  return db;
}

/** Finds and repairs all faults, and returns their descriptions. */
function repaired(db: KeysFixture): string[] {
  const faults = [...findKeyIntegrityFaults(db.shard.tip)];
  for (const { steps } of faults) {
    for (const step of steps(db.context().watcher.newId)) db.shard.run(step);
  }
  assert.deepEqual([...findKeyIntegrityFaults(db.shard.tip)], []);
  return faults.map(({ problem }) => problem);
}

test("findKeyIntegrityFaults() finds nothing in consistent data", async () => {
  assert.deepEqual(repaired(await filled()), []);
});

test("findKeyIntegrityFaults(): orphaned fields are deleted, even if another key has the hash's name", async () => {
  const db = await filled();
  db.run((tx, keys) => {
    tx.delete(keys.space.header("h\0"));
    tx.put(`${keys.space.hashFields("s")}f`, value);
    putKeyCounts(tx, keys.space, { keys: 5, timed: 2 });
  });
  assert.deepEqual(repaired(db), [
    '3 fields exist without their hash "h\\u0000"',
    '1 fields exist without their hash "s"',
  ]);
  assert.equal(countHashFields(db.shard.tip, db.context(), "h"), 3);
  assert.equal(String(getString(db.shard.tip, db.context(), "s")), "v");
});

test("findKeyIntegrityFaults(): a hash's field count is corrected, and an empty hash is deleted", async () => {
  const db = await filled();
  db.run((tx, keys) => {
    tx.delete(`${keys.space.hashFields("h")}a`);
    const fields = keys.space.hashFields(long);
    tx.deleteRange(fields, `${fields}\xff`);
  });
  const [first = "", second = "", count] = repaired(db);
  assert.equal(first, 'Hash "h" counts 3 fields: it has 2');
  assert.match(second, /^Hash "longlong.*…" counts 3 fields: it has 0$/);
  const told = "Namespace 0 counts 6 keys, 2 of them with an expiry: has 5 and 2";
  assert.equal(count, told);
  assert.equal(finishSteps(readHashFields(db.shard.tip, db.context(), "h")).length, 2);
  assert.equal(countKeys(db.shard.tip, db.context().space), 5);
});

test("findKeyIntegrityFaults(): a missing expiry row is restored", async () => {
  const db = await filled();
  db.run((tx, keys) => tx.delete(keys.space.expiry("timed", EXPIRY)));
  assert.deepEqual(repaired(db), ['Key "timed" expires without an expiry row']);
});
