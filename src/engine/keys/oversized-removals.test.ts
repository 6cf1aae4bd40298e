/** Removals whose deletions do not fit into one operation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BATCH,
  fillHash,
  fillSet,
  fillSorted,
  nameOf,
  numbers,
  REMOVED,
  SIZE,
  startWithSmallOperations as start,
} from "../../../test/support/oversized-keys.ts";
import type { World } from "../../../test/support/oversized-keys.ts";
import { hiddenCollectionPrefixes } from "../../models/keys/hidden-collections.ts";
import { ResultSizeLimiter } from "../../models/keys/result-limit.ts";
import { rowsWithPrefix } from "../layout/rows.ts";
import { SlicedTransaction } from "./sliced-transaction.ts";

const idOf = (number: number) => `${number + 1}-0`;
const removedNames = numbers(REMOVED).map(nameOf);
const removedIds = numbers(REMOVED).map(idOf);

/** The consumer "gone" gets the first `owned` entries, and "other" the rest. */
async function fillStream({ all, call }: World, owned = REMOVED): Promise<void> {
  const client = all.connect(0);
  await call("XGROUP", "CREATE", "k", "g", "0", "MKSTREAM");
  for (let from = 0; from < SIZE; from += BATCH) {
    await all.until(client.pipeline(...numbers(BATCH, from).map((n) => `XADD k ${idOf(n)} f v`)));
    await all.until(
      client.call(`XREADGROUP GROUP g ${from < owned ? "gone" : "other"} STREAMS k >`),
    );
  }
}

const sizeBy = (command: string) => (world: World) => world.call(command, "k");
const pendingCount = async ({ call }: World) => (await call("XPENDING", "k", "g"))?.[0];

const removals = [
  [fillSet, ["SREM", "k", ...removedNames], sizeBy("SCARD")],
  [fillSorted, ["ZREM", "k", ...removedNames], sizeBy("ZCARD")],
  [fillHash, ["HDEL", "k", ...removedNames], sizeBy("HLEN")],
  [fillStream, ["XDEL", "k", ...removedIds], sizeBy("XLEN")],
  [fillStream, ["XACK", "k", "g", ...removedIds], pendingCount],
  [fillStream, ["XGROUP", "DELCONSUMER", "k", "g", "gone"], pendingCount],
] as const;

for (const [fillKey, command, size] of removals) {
  test(`an oversized ${command[0]} changes nothing if it is killed, and works at a quota`, async (t) => {
    const world = await start(t);
    const { all, call, shardOf, when, assertClean } = world;
    await fillKey(world);
    await call("EXPIRE", "k", "1000");
    const copied = t.mock.method(SlicedTransaction.prototype, "substituteHeader");
    let most = 0;
    const isRemovingFromCopy = (): boolean => {
      const { tip } = shardOf(0);
      const prefix = copied.mock.calls[0] && hiddenCollectionPrefixes(tip)[0];
      const rows = prefix === undefined ? 0 : rowsWithPrefix(tip, prefix).length;
      most = Math.max(most, rows);
      return rows < most;
    };
    void all.connect(0).call(command);
    const killed = when(isRemovingFromCopy).then(async () => {
      await shardOf(0).tipDurable();
      all.kill(0);
    });
    await all.until(killed);
    await all.restart(0);
    assert.equal(hiddenCollectionPrefixes(shardOf(0).tip).length, 1);
    assert.equal(await size(world), String(SIZE));
    await all.time.advance(1_000);
    assertClean();

    await all.until(
      all.engine(0).limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 1 }),
    );
    await all.time.advance(300);
    assert.match(String(await call("SET", "new", "1")), /^-OOM/);
    assert.equal(await all.until(all.connect(0).call(command)), String(REMOVED));
    assert.equal(await size(world), String(SIZE - REMOVED));
    assert.ok(Number(await call("TTL", "k")) > 0);
    assertClean();
  });
}

test("an oversized removal starts again if its key is replaced, and may then find nothing", async (t) => {
  const world = await start(t);
  const { all, call, shardOf, when, assertClean } = world;
  await fillSet(world);
  const removed = all.connect(0).call(["SREM", "k", ...removedNames]);
  const replaced = when(() => hiddenCollectionPrefixes(shardOf(0).tip).length > 0).then(() =>
    all.connect(0).pipeline("FLUSHDB", "BEGIN", "SADD k new", "COMMIT"),
  );
  await all.until(replaced);
  assert.equal(await all.until(removed), "0");
  assert.equal(await call("SREM", "k", ...removedNames), "0");
  assert.deepEqual(await call("SMEMBERS", "k"), ["new"]);
  assertClean();
});

test("an oversized removal of the library works on a full disk", async (t) => {
  const world = await start(t);
  await fillHash(world);
  await world.fill.disk();
  const removed = world.all.engine(0).keys.hash.delete("k", ...removedNames);
  assert.equal(await world.all.until(removed), REMOVED);
  assert.equal(await world.call("HGET", "k", nameOf(REMOVED)), "v");
  world.assertClean();
});

test("XGROUP DELCONSUMER in MULTI removes any number of entries if the others have few", async (t) => {
  const world = await start(t);
  const { all, call, assertClean } = world;
  await fillStream(world, SIZE - BATCH);
  await call("XCLAIM", "k", "g", "other", "0", idOf(5));
  const replies = all.connect(0).pipeline("MULTI", "XGROUP DELCONSUMER k g gone", "EXEC");
  assert.deepEqual((await all.until(replies)).at(-1), [String(SIZE - BATCH - 1)]);
  const left = String(BATCH + 1);
  assert.deepEqual(await call("XPENDING", "k", "g"), [
    left,
    idOf(5),
    idOf(SIZE - 1),
    [["other", left]],
  ]);
  assert.equal(await call("XACK", "k", "g", idOf(4), idOf(5), idOf(SIZE - 1)), "2");
  assertClean();
});

for (const count of [REMOVED, -REMOVED]) {
  test(`LREM with the count ${count} keeps the other matches when it copies the list`, async (t) => {
    const { add, call, assertClean } = await start(t);
    const itemOf = (number: number) => (number % 2 === 0 ? "x" : String(number));
    await add(["RPUSH", "k"], (number) => [itemOf(number)]);
    const held = t.mock.method(ResultSizeLimiter.prototype, "add");
    assert.equal(await call("LREM", "k", String(count), "x"), String(REMOVED));
    // If each gap took memory, four million would exceed the limit of a result.
    assert.ok(held.mock.callCount() < REMOVED / 2);
    const isRemoved = (n: number) => n % 2 === 0 && (count > 0 ? n : SIZE - 1 - n) < 2 * REMOVED;
    const kept = numbers(SIZE).filter((number) => !isRemoved(number));
    assert.deepEqual(await call("LRANGE", "k", "0", "-1"), kept.map(itemOf));
    assertClean();
  });
}
