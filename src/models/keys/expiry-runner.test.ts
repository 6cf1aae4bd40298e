import assert from "node:assert/strict";
import { test } from "node:test";
import { MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import {
  deleteKey,
  earliestKeyExpiryTime,
  setKeyExpiry,
  listKeys,
  removeExpiredKeys,
  removeKeysInNamespace,
  removeKeysInAllNamespaces,
} from "./generic.ts";
import { setHashFields } from "./hashes.ts";
import { countKeys, countKeysWithExpiry } from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import { expiryPrefix, expiryPrefixEnd } from "./rows.ts";
import { getString, setString, setStringWithOptions } from "./strings.ts";

const value = Buffer.from("v");

test("ExpiryRunner: removes expired keys that are never read", async () => {
  const db = await keysFixture();
  const now = db.clock.now();
  db.run((tx, keys) => {
    setStringWithOptions(tx, keys, { key: "late", value, expiry: now + 500 });
    setStringWithOptions(tx, keys, { key: "soon", value, expiry: now + 100 });
    setHashFields(tx, keys, { key: "hash", fields: [["f", value]] });
    setKeyExpiry(tx, keys, { key: "hash", expiresAt: now + 100, condition: {} });
  });
  await db.pass(99);
  assert.equal(countKeys(db.shard.durable, db.context().space), 3);
  await db.pass(1);
  assert.equal(countKeys(db.shard.durable, db.context().space), 1);
  assert.deepEqual(db.told.slice(-2), ["expired hash", "expired soon"]);
  await db.pass(400);
  assert.equal([...db.shard.durable.range("", undefined)].length, 1, "The count alone is left");
});

test("ExpiryRunner: keeps a key whose expiry was removed", async () => {
  const db = await keysFixture();
  const now = db.clock.now();
  const key = "k";
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: now + 100 }));
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: "none" }));
  await db.pass(200);
  assert.ok(getString(db.shard.tip, db.context(), key) !== undefined);
});

test("ExpiryRunner: works through many keys in batches", async () => {
  const db = await keysFixture();
  const expiry = db.clock.now() + 10;
  const names = Array.from({ length: 1000 }, (_, index) => `k${index}`);
  db.run((tx, keys) => {
    for (const key of names) setStringWithOptions(tx, keys, { key, value, expiry });
  });
  await db.pass(10);
  assert.equal(countKeys(db.shard.durable, db.context().space), 0);
  assert.equal([...db.shard.durable.range(expiryPrefix, expiryPrefixEnd)].length, 0);
  assert.equal(db.told.filter((line) => line.startsWith("expired")).length, 1000);
});

test("findHeaderForWrite: treats an expired key as missing and reports the expiry", async () => {
  const db = await keysFixture();
  const key = "k";
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: keys.now + 10 }));
  db.clock.step(10);
  assert.equal(getString(db.shard.tip, db.context(), key), undefined);
  const only = "present";
  const set = db.run((tx, keys) =>
    setStringWithOptions(tx, keys, { key, value, expiry: "none", only }),
  );
  assert.equal(set.stored, false);
  assert.equal(countKeys(db.shard.tip, db.context().space), 0);
});

test("ExpiryRunner: does not conflict with a transaction that saw the key as expired", async () => {
  const db = await keysFixture();
  const space = db.context().space;
  const key = "k";
  const ways: readonly [string, (tx: InteractiveTransaction, keys: KeyOperationContext) => void][] =
    [
      ["reads it", (tx, keys) => assert.equal(getString(tx, keys, key), undefined)],
      ["writes it", (tx, keys) => void setHashFields(tx, keys, { key, fields: [["f", value]] })],
      ["deletes it", (tx, keys) => assert.equal(deleteKey(tx, keys, key), false)],
      [
        "writes it twice",
        (tx, keys) => {
          setString(tx, keys, { key, value });
          setString(tx, keys, { key, value });
        },
      ],
    ];
  for (const [name, run] of ways) {
    for (const removedFirst of [true, false]) {
      db.run((tx) => removeKeysInNamespace(tx, space));
      db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: keys.now + 10 }));
      await db.shard.tipDurable();
      const transaction = db.shard.begin();
      if (removedFirst) await db.pass(10);
      else db.clock.step(10);
      run(transaction, db.context());
      setString(transaction, db.context(), { key: "other", value });
      if (!removedFirst) await db.pass(1);
      assert.equal(db.shard.tip.get(space.header(key)), undefined);
      await transaction.commit();
      const { keys } = listKeys(db.shard.tip, db.context(), { from: "", limit: 10 });
      assert.equal(countKeys(db.shard.tip, space), keys.length, name);
      assert.equal(countKeysWithExpiry(db.shard.tip, space), 0, name);
    }
  }
});

test("ExpiryRunner: is a conflict for a transaction that saw the key", async () => {
  const db = await keysFixture();
  const key = "k";
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: keys.now + 10 }));
  await db.shard.tipDurable();
  const transaction = db.shard.begin();
  assert.ok(getString(transaction, db.context(), key) !== undefined);
  await db.pass(10);
  assert.equal(getString(transaction, db.context(), key), undefined);
  setString(transaction, db.context(), { key: "other", value });
  await assert.rejects(transaction.commit(), hasCode("CONFLICT"));
});

test("removeKeysInNamespace: in a transaction, only later writes count as keys", async () => {
  const db = await keysFixture();
  db.run((tx, keys) => setString(tx, keys, { key: "a", value }));
  await db.shard.tipDurable();
  for (const remove of [removeKeysInNamespace, removeKeysInAllNamespaces]) {
    const transaction = db.shard.begin();
    deleteKey(transaction, db.context(), "a");
    setString(transaction, db.context(), { key: "b", value });
    remove(transaction, db.context().space);
    setString(transaction, db.context(), { key: "a", value });
    await transaction.commit();
    assert.equal(countKeys(db.shard.tip, db.context().space), 1);
  }
});

test("ExpiryRunner: expires a key set by a transaction, even if others expired meanwhile", async () => {
  const db = await keysFixture();
  db.run((tx, keys) =>
    setStringWithOptions(tx, keys, { key: "early", value, expiry: keys.now + 10 }),
  );
  await db.shard.tipDurable();
  const transaction = db.shard.begin();
  const keys = db.context();
  setStringWithOptions(transaction, keys, { key: "late", value, expiry: keys.now + 20 });
  await db.pass(10);
  await transaction.commit();
  await db.pass(10);
  assert.equal(countKeys(db.shard.tip, keys.space), 0);
});

test("ExpiryRunner: expires a key that a transaction sets with the expiry of a removed key", async () => {
  const db = await keysFixture();
  db.run((tx, keys) => {
    setStringWithOptions(tx, keys, { key: "early", value, expiry: keys.now + 10 });
    setStringWithOptions(tx, keys, { key: "late", value, expiry: keys.now + 20 });
  });
  await db.shard.tipDurable();
  const transaction = db.shard.begin();
  const keys = db.context();
  setStringWithOptions(transaction, keys, { key: "late", value, expiry: keys.now + 20 });
  db.run((tx, now) => deleteKey(tx, now, "late"));
  await db.pass(10);
  await transaction.commit();
  assert.equal(countKeys(db.shard.tip, keys.space), 1);
  await db.pass(10);
  assert.equal(countKeys(db.shard.tip, keys.space), 0);
});

test("ExpiryRunner: keeps up with a writer that waits for room", async () => {
  const { shard, clock, context } = await keysFixture();
  for (let round = 0; round < 8; round++) {
    await shard.executeWhenRoom((tx) => {
      const keys = context();
      for (let n = 0; n < 3_000; n++)
        setStringWithOptions(tx, keys, { key: `${round}:${n}`, value, expiry: keys.now + 1 });
    });
    clock.step(1);
    const stored = countKeys(shard.tip, context().space);
    assert.ok(stored <= 12_000, `${stored} keys in round ${round}`);
  }
  await shard.close();
});

test("ExpiryRunner: passes the rows of renewed expiries in several batches", async () => {
  const db = await keysFixture();
  const now = db.clock.now();
  const names = Array.from({ length: MANY_DELETED }, (_, at) => `k${at}`);
  for (const expiry of [now + 100, now + 5_000])
    db.run((tx, keys) => {
      for (const key of names) setStringWithOptions(tx, keys, { key, value, expiry });
    });
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key: "due", value, expiry: now + 200 }));
  const batch = db.run((tx, keys) =>
    removeExpiredKeys(tx, { now, limit: 1, contextOf: () => keys }),
  );
  assert.deepEqual(batch, { seen: 0, next: now + 100 });
  assert.equal(earliestKeyExpiryTime(db.shard.tip), now + 100);
  await db.pass(200);
  assert.deepEqual(db.told.slice(-1), ["expired due"]);
  assert.equal(countKeys(db.shard.tip, db.context().space), names.length);
  assert.equal(earliestKeyExpiryTime(db.shard.tip), now + 5_000);
});
