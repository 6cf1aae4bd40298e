import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, documentOf } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { noMetrics } from "../common/metrics.ts";
import type { SpillFileManager } from "../common/spill-file-manager.ts";
import { QueryResourceTracker, CURSOR_EVICTION_IDLE_MS } from "./query-resource-tracker.ts";

test("an idle cursor is evicted when other queries need its memory", async () => {
  const clock = new SimulatedClock();
  let end: (() => boolean) | undefined;
  const memory = { hold: () => {}, release: () => {}, onFull: (run: () => boolean) => (end = run) };
  const use = new QueryResourceTracker({ clock, memory });
  const ended: string[] = [];
  const cursor = (name: string, heldBytes: number) => {
    return { heldBytes, endWith: ({ message }: Error) => ended.push(`${name}: ${message}`) };
  };
  const small = cursor("small", 0);
  const old = cursor("old", 7);
  const young = cursor("young", 7);
  use.recordReturned(1, small);
  use.recordReturned(1, young);
  use.recordReturned(1, old);
  use.removeIdle(young);
  await clock.advance(CURSOR_EVICTION_IDLE_MS);
  use.recordReturned(1, young);
  assert.deepEqual([end?.(), end?.()], [true, false]);
  assert.deepEqual(ended, [
    "old: Cursor was closed to make room for other queries: it was idle for 5 s",
  ]);
  assert.equal(use.openCursors, 2);
});

test("metrics count documents by operation", async () => {
  const counts = new Map<string, number>();
  const count = (name: string, by = 1) => counts.set(name, (counts.get(name) ?? 0) + by);
  const { engine, documents, session, insert, update, remove, cursor } = await documentsDatabase(
    new SimulatedClock(),
    { ...noMetrics, count },
  );
  await insert(...numberedDocuments(10, (at) => ({ a: at })));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await update({ a: { $lt: 4 } }, { $set: { x: 1 } });
  await remove({ a: 9 });
  const open = cursor({ filter: documentOf({ x: 1 }), sort: documentOf({ a: -1 }) });
  assert.equal((await open.next(3, 1_000)).length, 3);
  const feed = documents.watch(session.context, { bucket: "b" });
  assert.deepEqual(documents.counts(), { documentCursors: 1, documentWatches: 1, indexBuilds: 0 });
  feed.close();
  open.close();
  assert.deepEqual(documents.counts(), { documentCursors: 0, documentWatches: 0, indexBuilds: 0 });
  const names = ["Returned", "Inserted", "Updated", "Deleted", "Expired"];
  const found = names.map((name) => counts.get(`documents${name}`));
  assert.deepEqual(found, [3, 10, 4, 1, undefined]);
  assert.equal(counts.get("indexKeysExamined"), 4 + 1);
  // A read that restarts counts its documents again.
  assert.ok((counts.get("documentsExamined") ?? 0) >= 4 + 1 + 9);
  await engine.close();
});

test("a stage may hold half of the memory of all queries, and at least 100 MB", () => {
  const memory = { hold: () => {}, release: () => {} };
  const shares = [10, 512, 4096, 0].map((megabytes) => {
    const settings = { queryMemoryBytes: megabytes * 2 ** 20 };
    const use = new QueryResourceTracker({ clock: new SimulatedClock(), memory, settings });
    return Number(use.memoryOfCursor()?.stageBytesMax) / 2 ** 20;
  });
  assert.deepEqual(shares, [100, 256, 2048, Number.POSITIVE_INFINITY]);
});

test("the stages of a database hold more than MongoDB's 100 MB, up to their share", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ text: "x".repeat(1_000_000) });
  // The copies share one string, which is counted for each copy but stored only once.
  const copies = async (count: number, stage: Record<string, unknown>): Promise<number> => {
    const pipeline = [
      { $project: { text: "$text", at: { $range: [0, count] } } },
      { $unwind: "$at" },
      stage,
      { $count: "n" },
    ].map((each) => documentOf(each));
    return (
      await drainCursor(await documents.aggregate(session.context, { bucket: "b", pipeline }))
    ).length;
  };
  const group = { $group: { _id: "$at", text: { $first: "$text" } } };
  for (const stage of [{ $sort: { at: -1 } }, group]) {
    assert.equal(await copies(110, stage), 1);
    await assert.rejects(copies(280, stage), / 268435456 bytes.* or raise --query-max-memory$/);
  }
  await engine.close();
});

test("queries spill sooner with a small budget, and as soon as they can under pressure", () => {
  const pressure = { isHigh: false, isExhausted: false };
  const spillingWith = (queryMemoryBytes: number) => {
    const spilling = new QueryResourceTracker({
      clock: new SimulatedClock(),
      memory: { hold: () => {}, release: () => {} },
      spillFiles: {} as SpillFileManager,
      settings: { queryMemoryBytes, memoryBytes: 384 * 2 ** 20 },
      pressure,
    }).memoryOfCursor()?.spilling;
    assert.ok(typeof spilling === "object");
    return spilling;
  };
  assert.equal(spillingWith(256 * 2 ** 20).afterBytes, 32 * 2 ** 20);
  const spilling = spillingWith(512 * 2 ** 20);
  assert.deepEqual([spilling.afterBytes, spilling.isMemoryScarce()], [16 * 2 ** 20, false]);
  pressure.isHigh = true;
  assert.equal(spilling.isMemoryScarce(), true);
});
