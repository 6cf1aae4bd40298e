import { finishSteps } from "../../base/steps.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../test/support/keys-fixture.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import {
  copyKey,
  redisObjectEncodingOf,
  setKeyExpiry,
  expiryOfKey,
  listKeys,
  removeKeysInNamespace,
  removeKeysInAllNamespaces,
  renameKey,
} from "./generic.ts";
import { getHashField, setHashFields } from "./hashes.ts";
import { randomKey } from "./random-key.ts";
import { countKeys } from "./keys.ts";
import { Keyspace } from "./rows.ts";
import { getString, setString, setStringWithOptions } from "./strings.ts";

const value = Buffer.from("v");

test("listKeys: pages contain each key once, and no keys of other namespaces", async () => {
  const db = await keysFixture();
  const names = Array.from({ length: 100 }, (_, at) => `k${at}`);
  db.run((tx, keys) => {
    for (const key of names) setString(tx, keys, { key, value });
    setString(tx, { ...keys, space: new Keyspace(1) }, { key: "other", value });
  });
  const seen: string[] = [];
  let from: string | undefined = "";
  while (from !== undefined) {
    const page: ReturnType<typeof listKeys> = listKeys(db.shard.tip, db.context(), {
      from,
      limit: 9,
    });
    seen.push(...page.keys.map(({ key }) => key));
    from = page.next;
  }
  assert.deepEqual(seen, names.toSorted());
});

test("removeKeysInNamespace clears one namespace, and removeKeysInAllNamespaces clears all", async () => {
  const db = await keysFixture();
  const other = { ...db.context(), space: new Keyspace(7) };
  db.run((tx, keys) => {
    for (const where of [keys, other]) {
      setString(tx, where, { key: "k", value });
      setHashFields(tx, where, { key: "h", fields: [["f", value]] });
    }
    removeKeysInNamespace(tx, keys.space);
  });
  assert.equal(countKeys(db.shard.tip, db.context().space), 0);
  assert.equal(countKeys(db.shard.tip, other.space), 2);
  assert.ok(getHashField(db.shard.tip, other, { key: "h", name: "f" }) !== undefined);
  db.run((tx) => removeKeysInAllNamespaces(tx));
  assert.equal([...db.shard.tip.range("", undefined)].length, 0);
});

test("removeKeysInNamespace: a leftover expiry row does not affect a new key", async () => {
  const db = await keysFixture();
  const key = "k";
  db.run((tx, keys) => setStringWithOptions(tx, keys, { key, value, expiry: keys.now + 100 }));
  db.run((tx, keys) => removeKeysInNamespace(tx, keys.space));
  db.run((tx, keys) => setString(tx, keys, { key, value }));
  await db.pass(200);
  assert.ok(getString(db.shard.tip, db.context(), key) !== undefined);
  assert.equal(countKeys(db.shard.tip, db.context().space), 1);
});

test("setKeyExpiry: conditions treat a missing expiry as infinitely late", async () => {
  const db = await keysFixture();
  const key = "k";
  const now = db.clock.now();
  const expire = (life: number, condition: object): boolean => {
    return db.run((tx, keys) => setKeyExpiry(tx, keys, { key, expiresAt: now + life, condition }));
  };
  db.run((tx, keys) => setString(tx, keys, { key, value }));
  assert.equal(expire(50, { onlyLater: true }), false);
  assert.equal(expire(50, { onlySome: true }), false);
  assert.equal(expire(50, { onlyEarlier: true }), true);
  assert.equal(expire(50, { onlyLater: true }), false);
  assert.equal(expire(60, { onlyLater: true }), true);
  assert.equal(expire(70, { onlyNone: true }), false);
  assert.equal(expiryOfKey(db.shard.tip, db.context(), key), now + 60);
});

test("renameKey, copyKey: keep fields and expiry, and replace the target", async () => {
  const db = await keysFixture();
  const expiresAt = db.clock.now() + 100;
  db.run((tx, keys) => {
    setHashFields(tx, keys, { key: "from", fields: [["f", value]] });
    setKeyExpiry(tx, keys, { key: "from", expiresAt, condition: {} });
    setHashFields(tx, keys, { key: "to", fields: [["g", value]] });
  });
  db.run((tx, keys) =>
    finishSteps(copyKey(tx, keys, { from: "from", to: "copy", replace: false })),
  );
  db.run((tx, keys) =>
    finishSteps(renameKey(tx, keys, { from: "from", to: "to", onlyIfAbsent: false })),
  );
  for (const key of ["to", "copy"]) {
    assert.ok(getHashField(db.shard.tip, db.context(), { key, name: "f" }) !== undefined);
    assert.equal(getHashField(db.shard.tip, db.context(), { key, name: "g" }), undefined);
    assert.equal(expiryOfKey(db.shard.tip, db.context(), key), expiresAt);
  }
  assert.equal(countKeys(db.shard.tip, db.context().space), 2);
});

test("randomKey: finds some key among few and many", async () => {
  const db = await keysFixture();
  const random = new SeededRandom(1);
  assert.equal(finishSteps(randomKey(db.shard.tip, db.context(), random)), undefined);
  for (const count of [1, 1000]) {
    db.run((tx, keys) => {
      for (let each = 0; each < count; each++) setString(tx, keys, { key: `k:${each}`, value });
    });
    const drawn = new Set<string | undefined>();
    for (let draws = 0; draws < 100; draws++) {
      drawn.add(finishSteps(randomKey(db.shard.tip, db.context(), random)));
    }
    assert.ok(!drawn.has(undefined));
    assert.ok(drawn.size >= Math.min(count, 30), `${drawn.size} of ${count}`);
  }
});

test("randomKey: searches all expired keys for a live one, in steps", async () => {
  const random = new SeededRandom(1);
  const names = Array.from({ length: 2_000 }, (_, at) => `k${1_000 + at}`);
  for (const live of ["a", "k1500x", "z", undefined]) {
    const db = await keysFixture();
    const expiresAt = db.clock.now() + 1_000;
    db.run((tx, keys) => {
      for (const key of names) setStringWithOptions(tx, keys, { key, value, expiry: expiresAt });
      if (live !== undefined) setString(tx, keys, { key: live, value });
    });
    const draw = () => randomKey(db.shard.tip, { ...db.context(), now: expiresAt }, random);
    for (let draws = 0; draws < 10; draws++) assert.equal(finishSteps(draw()), live);
    if (live === undefined) assert.ok([...draw()].length >= 6);
  }
});

test("redisObjectEncodingOf: returns the same encoding as Redis", async () => {
  const db = await keysFixture();
  const encoding = (text: string): string | undefined => {
    db.run((tx, keys) => setString(tx, keys, { key: "k", value: Buffer.from(text) }));
    return finishSteps(redisObjectEncodingOf(db.shard.tip, db.context(), "k"));
  };
  assert.equal(encoding("9223372036854775807"), "int");
  assert.equal(encoding("9223372036854775808"), "embstr");
  assert.equal(encoding("-0"), "embstr");
  assert.equal(encoding("x".repeat(44)), "embstr");
  assert.equal(encoding("x".repeat(45)), "raw");
});
