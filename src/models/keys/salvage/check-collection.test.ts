import assert from "node:assert/strict";
import { test } from "node:test";
import { keysFixture } from "../../../../test/support/keys-fixture.ts";
import type { KeysFixture } from "../../../../test/support/keys-fixture.ts";
import { must } from "../../../base/assert.ts";
import { keyAfterPrefix } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import { findKeyIntegrityFaults } from "../check-keys.ts";
import { setKeyExpiry, expiryOfKey } from "../generic.ts";
import { elementsPrefix } from "../key-types.ts";
import { insertElement } from "../lists/lists.ts";
import { dumpKey } from "../rdb/dump-key.ts";
import { RestoredKeyBuilder, decodeDumpPayload } from "../rdb/restore-key.ts";
import type { RdbValueElement } from "../rdb/value-elements.ts";
import { encodeStreamIdHalf, lowestStreamId } from "../streams/stream-id.ts";

const key = "k";
const expiresAt = Date.UTC(2090, 0, 1);
/** The collections are large enough that a repair needs several operations. */
const values = Array.from({ length: 1_100 }, (_, at) => Buffer.from(`value ${at}`));
const idOf = (at: number): string => encodeStreamIdHalf(at + 1) + encodeStreamIdHalf(0);
const delivery = { kind: "pending", consumer: "c", deliveredAt: 5, deliveries: 2 } as const;
const contents = {
  list: values.map((value) => ({ kind: "list", value })),
  set: values.map((value) => ({ kind: "set", value })),
  zset: [Buffer.alloc(2_000), ...values].map((value, score) => ({ kind: "zset", value, score })),
  stream: [
    ...values.map((each, at) => ({ kind: "entry", id: idOf(at), fields: [each, each] }) as const),
    { kind: "group", name: "g", lastId: lowestStreamId, entriesRead: 0 },
    { kind: "consumer", name: "c", seenAt: 5 },
    ...values.map((_, at) => ({ ...delivery, id: idOf(at) })),
  ],
} satisfies Record<string, RdbValueElement[]>;

async function filled(type: keyof typeof contents): Promise<KeysFixture & { prefix: string }> {
  const db = await keysFixture();
  return db.run((tx, keys) => {
    const builder = new RestoredKeyBuilder(tx, keys, key);
    for (const part of contents[type]) builder.add(part);
    builder.finish();
    // These changes fragment the list, so that its piece tree gets inner nodes.
    for (const pivot of type === "list" ? values.slice(0, 20) : []) {
      finishSteps(
        insertElement(tx, keys, { key, pivot, value: Buffer.from(`${pivot}+`), isAfter: true }),
      );
    }
    setKeyExpiry(tx, keys, { key, expiresAt, condition: {} });
    const header = must(tx.get(keys.space.header(key)));
    return { ...db, prefix: must(elementsPrefix(keys.space, key, header)) };
  });
}

function partsOf(db: KeysFixture): string[] {
  const payload = must(finishSteps(dumpKey(db.shard.tip, db.context(), key)));
  return Array.from(decodeDumpPayload(payload), (part) => JSON.stringify(part));
}

function repaired(db: KeysFixture): string {
  const faults = [...findKeyIntegrityFaults(db.shard.tip)];
  for (const { steps } of faults) {
    for (const step of steps(db.context().watcher.newId)) db.shard.run(step);
  }
  assert.deepEqual([...findKeyIntegrityFaults(db.shard.tip)], []);
  return faults.map(({ problem }) => problem).join("\n");
}

function loseRow({ shard, prefix }: KeysFixture & { prefix: string }, tail: RegExp): void {
  const rows = Array.from(shard.tip.range(prefix, keyAfterPrefix(prefix)), ([row]) => row);
  shard.run((tx) => tx.delete(must(rows.find((row) => tail.test(row.slice(prefix.length))))));
}

for (const [type, tail, loss, changed] of [
  ["list", /^.{10}$/s, "1 of 1120 elements", 1],
  ["list", /^.{6}$/s, "the order of 8 elements", 0],
  ["set", /value 7$/, "1 of 1100 elements", 1],
  ["zset", /^m/, undefined, 0],
  ["zset", /^s.*value 7$/s, undefined, 0],
  ["zset", /^s.{1800}/s, "1 of 1101 elements", 1],
  ["zset", /^n/, undefined, 0],
  ["zset", /^c/, undefined, 0],
  ["stream", /^e/, "1 of 1100 elements", 1],
  ["stream", /^b/, undefined, 0],
  ["stream", /^g/, "a consumer group", 1_102],
  ["stream", /^r.{6}c/s, 'the state of 1 consumers in group "g"', 1],
  ["stream", /^r.{6}p/s, 'the state of 1 pending entries in group "g"', 1],
  ["stream", /^r.{6}o/s, undefined, 0],
] as const) {
  test(`findCollectionFault(): a ${type} without row ${tail} loses ${loss ?? "nothing"}`, async () => {
    const db = await filled(type);
    const before = partsOf(db);
    loseRow(db, tail);
    const what = loss === undefined ? "has wrong counts or indexes" : `has lost ${loss}`;
    assert.equal(repaired(db), `Key "k" (${type}) ${what}`);
    const after = new Set(partsOf(db));
    const kept = before.filter((part) => after.has(part));
    assert.equal(before.length - kept.length, changed);
    assert.deepEqual([...after].slice(8, 1_100), kept.slice(8, 1_100));
    assert.equal(expiryOfKey(db.shard.tip, db.context(), key), expiresAt);
  });
}

test("findKeyIntegrityFaults() removes a key without elements, and elements without a key", async () => {
  const emptied = await filled("set");
  const db = await filled("set");
  emptied.run((tx) => tx.deleteRange(emptied.prefix, keyAfterPrefix(emptied.prefix)));
  assert.match(repaired(emptied), /lost 1100 of 1100 elements\nNamespace 0 counts 1 keys/);
  db.run((tx, keys) => tx.delete(keys.space.header(key)));
  const whileArriving = [...findKeyIntegrityFaults(db.shard.tip, [db.prefix])];
  assert.match(String(whileArriving.map(({ problem }) => problem)), /^Namespace 0/);
  assert.match(repaired(db), /^1100 rows of a list, .* belong to no key\nNamespace 0/);
});

test("findCollectionFault(): an interrupted repair loses nothing", async () => {
  const db = await filled("zset");
  const before = partsOf(db);
  loseRow(db, /^n/);
  const [fault] = findKeyIntegrityFaults(db.shard.tip);
  const [first] = must(fault).steps(db.context().watcher.newId);
  db.shard.run(must(first));
  assert.match(repaired(db), /wrong counts or indexes\n.* belong to no key$/);
  assert.deepEqual(partsOf(db), before);
});
