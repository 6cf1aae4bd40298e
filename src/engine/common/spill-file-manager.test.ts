import assert from "node:assert/strict";
import { test } from "node:test";
import { hasMongoCode } from "../../../test/support/documents-database.ts";
import { drainCursor, bson, encodeObject } from "../../../test/support/documents-fixture.ts";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";
import { isCronosError } from "../../base/errors.ts";
import type { BsonArray } from "../../bson/types.ts";

const MB = 1024 * 1024;
const bucket = "b";

/** A database with 8 MB for queries, whose pipelines sort documents of 100 KB. */
async function database() {
  const node = new SimulatedNode(1, { queryMemoryBytes: 8 * MB });
  const engine = await node.open();
  const session = engine.openSession();
  const { documents } = engine;
  const insert = async (text: string) => {
    await documents.insert(session.context, { bucket, documents: [encodeObject({ text })] });
    await session.settled();
  };
  await insert("x".repeat(100_000));
  const sorted = async (count: number, allowDiskUse?: boolean) => {
    const pipeline = bson([
      { $project: { _id: 0, text: 1, at: { $range: [0, count] } } },
      { $unwind: "$at" },
      { $sort: { at: -1 } },
      { $unset: "text" },
    ]) as BsonArray;
    return documents.aggregate(session.context, { bucket, pipeline, allowDiskUse });
  };
  const files = async () => {
    await node.settle();
    return (await node.disk.list("data")).filter((name) => name.startsWith("spill"));
  };
  return { node, engine, insert, sorted, files };
}

test("a sort that exceeds the memory limit uses files, which are deleted with its cursor", async () => {
  const { engine, sorted, files } = await database();
  const wanted = Array.from({ length: 120 }, (_, at) => ({ at: 119 - at }));
  assert.deepEqual(await drainCursor(await sorted(120)), wanted);
  assert.deepEqual(await files(), []);
  const closed = await sorted(40);
  const left = await sorted(40);
  for (const cursor of [closed, left]) await cursor.next(1, MB);
  assert.equal((await files()).length, 2);
  closed.close();
  assert.equal((await files()).length, 1);
  await engine.close();
  assert.deepEqual(await files(), []);
});

test("files that a crash has left are removed at the next start", async () => {
  const { node, sorted, files } = await database();
  await (await sorted(40)).next(1, MB);
  await node.settle();
  node.die("kill");
  assert.equal((await files()).length, 1);
  const engine = await node.open();
  assert.deepEqual(await files(), []);
  await engine.close();
});

test("a damaged or unwritable file fails the query", async () => {
  const { node, engine, sorted, files } = await database();
  const cursor = await sorted(20);
  await cursor.next(1, MB);
  node.disk.flipBit(`data/${(await files())[0]}`, 50_000, 3);
  await assert.rejects(drainCursor(cursor), (error) => isCronosError(error, "CORRUPTION"));
  node.disk.failNext("write", "EIO");
  await assert.rejects(drainCursor(await sorted(20)), /EIO/);
  assert.deepEqual(await files(), []);
  await engine.close();
});

test("a sort leaves disk space for writes, and continues in memory while it can", async () => {
  const { node, engine, insert, sorted, files } = await database();
  node.disk.setCapacity(2 * (node.disk.usedBytes + 2 * MB));
  const cursor = await sorted(50);
  await cursor.next(1, MB);
  assert.ok((await node.disk.freeBytes("data")) >= (await node.disk.totalBytes("data")) / 2);
  await insert("still accepted");
  assert.equal((await drainCursor(cursor)).length, 49);
  await assert.rejects(drainCursor(await sorted(150)), (error) => {
    return isCronosError(error, "DISK_FULL") && /needs more temporary space/.test(error.message);
  });
  assert.deepEqual(await files(), []);
  await engine.close();
});

test("allowDiskUse: false fails with MongoDB's error", async () => {
  const { engine, sorted, files } = await database();
  assert.equal((await drainCursor(await sorted(20, false))).length, 20);
  await assert.rejects(drainCursor(await sorted(150, false)), (error) => {
    return hasMongoCode(292)(error) && /did not opt in to external sorting/.test(String(error));
  });
  assert.deepEqual(await files(), []);
  await engine.close();
});
