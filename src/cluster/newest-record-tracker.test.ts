import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryStateFile } from "../../test/support/memory-state-file.ts";
import { isDivergedHistoryError } from "../log/jetstream/local-history.ts";
import type { RecordIdentity } from "../log/jetstream/local-history.ts";
import { NewestRecordTracker } from "./newest-record-tracker.ts";

async function at(index: number) {
  const file = memoryStateFile<RecordIdentity>();
  await file.write({ index, crc: 100 + index });
  return { file, history: await NewestRecordTracker.open(file, "log") };
}

function record(index: number) {
  return { index, crc: 100 + index, chain: 99 + index };
}

test("NewestRecordTracker accepts its own records again, and saves the newest", async () => {
  const { file, history } = await at(3);
  for (const index of [2, 3]) history.add(record(index));
  assert.equal(history.newest?.index, 3);
  history.add(record(4));
  assert.equal((await file.read())?.index, 3);
  await history.save();
  assert.deepEqual(await file.read(), { index: 4, crc: 104 });
  history.replace(undefined);
  await history.save();
  assert.equal(await file.read(), undefined);
});

test("NewestRecordTracker rejects a record that contradicts its newest record or does not continue it", async () => {
  const { history } = await at(3);
  assert.throws(() => history.add({ ...record(3), crc: 1 }), isDivergedHistoryError);
  assert.throws(() => history.add({ ...record(4), chain: 1 }), isDivergedHistoryError);
  assert.deepEqual(history.newest, { index: 3, crc: 103 });
});

test("NewestRecordTracker saves again after a failure", async () => {
  const { file, history } = await at(3);
  const { write } = file;
  history.add(record(4));
  file.write = () => Promise.reject(new Error("Disk is full"));
  await assert.rejects(history.save(), /full/);
  file.write = write;
  await history.save();
  assert.equal((await file.read())?.index, 4);
});
