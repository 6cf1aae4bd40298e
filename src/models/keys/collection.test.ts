import { finishSteps } from "../../base/steps.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import type { KeysFixture } from "../../../test/support/keys-fixture.ts";
import { CollectionKeyHandle } from "./collection.ts";
import {
  copyKey,
  deleteKey,
  setKeyExpiry,
  expiryOfKey,
  removeKeysInNamespace,
  renameKey,
} from "./generic.ts";
import { keyTypeCodes } from "./header.ts";
import { countKeys } from "./keys.ts";
import { setString } from "./strings.ts";

const type = keyTypeCodes.set;
const value = Buffer.from("v");

function add(db: KeysFixture, key: string, ...members: string[]): void {
  db.run((tx, keys) => {
    const set = CollectionKeyHandle.open(tx, keys, { key, type });
    for (const member of members) tx.put(set.prefix + member, value);
    set.count += members.length;
    set.state = Buffer.from("state");
    set.save(tx, "sadd");
  });
}

function elementRows(db: KeysFixture): string[] {
  const { elements, elementsEnd } = db.context().space;
  return Array.from(db.shard.tip.range(elements, elementsEnd), ([row]) => row);
}

test("RENAME leaves the rows of a collection alone, and COPY makes new ones", async () => {
  const db = await keysFixture();
  const long = "b".repeat(2_000);
  add(db, long, "old");
  add(db, "a", "x", "y");
  const rows = elementRows(db).slice(1);
  const expiresAt = db.context().now + 1_000;
  db.run((tx, keys) => setKeyExpiry(tx, keys, { key: "a", expiresAt, condition: {} }));
  db.run((tx, keys) =>
    finishSteps(renameKey(tx, keys, { from: "a", to: long, onlyIfAbsent: false })),
  );
  assert.deepEqual(elementRows(db), rows);
  db.run((tx, keys) => finishSteps(copyKey(tx, keys, { from: long, to: "c", replace: false })));
  db.run((tx, keys) => deleteKey(tx, keys, long));
  const copy =
    CollectionKeyHandle.read(db.shard.tip, db.context(), { key: "c", type }) ?? assert.fail();
  assert.deepEqual(elementRows(db), [`${copy.prefix}x`, `${copy.prefix}y`]);
  assert.deepEqual([copy.count, String(copy.state)], [2, "state"]);
  assert.equal(expiryOfKey(db.shard.tip, db.context(), "c"), expiresAt);
  await db.pass(2_000);
  assert.deepEqual([elementRows(db), countKeys(db.shard.tip, db.context().space)], [[], 0]);
});

test("an emptied collection is removed, and FLUSHDB leaves no rows", async () => {
  const db = await keysFixture();
  add(db, "a", "x");
  add(db, "b", "x");
  add(db, "never");
  db.run((tx, keys) => {
    assert.throws(
      () => CollectionKeyHandle.find(tx, keys, { key: "a", type: keyTypeCodes.list }),
      /WRONGTYPE/,
    );
    const set = CollectionKeyHandle.find(tx, keys, { key: "a", type }) ?? assert.fail();
    set.clear(tx);
    set.save(tx, "srem");
  });
  await db.pass(0);
  assert.deepEqual(db.told, ["sadd a", "sadd b", "srem a", "del a"]);
  db.run((tx, keys) => removeKeysInNamespace(tx, keys.space));
  assert.deepEqual(elementRows(db), []);
});

test("a transaction that overwrites a collection spares one that was renamed since", async () => {
  const db = await keysFixture();
  add(db, "a", "x");
  const transaction = db.shard.begin();
  setString(transaction, db.context(), { key: "a", value });
  db.run((tx, keys) =>
    finishSteps(renameKey(tx, keys, { from: "a", to: "b", onlyIfAbsent: false })),
  );
  await assert.rejects(transaction.commit(), { code: "CONFLICT" });
  assert.equal(elementRows(db).length, 1);
});

test("a transaction that overwrites a key removes a collection that was made since", async () => {
  const db = await keysFixture();
  const transaction = db.shard.begin();
  setString(transaction, db.context(), { key: "a", value });
  add(db, "a", "x");
  await transaction.commit();
  assert.deepEqual([elementRows(db), countKeys(db.shard.tip, db.context().space)], [[], 1]);
});
