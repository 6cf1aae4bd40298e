/**
 * Tests behaviour specific to the file-based log. Shared behaviour is in
 * test/contracts/log-contract.ts.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { openSegmentLog } from "./segment-log.ts";

const MiB = 1024 * 1024;

async function openOn(disk: SimulatedDisk) {
  return openSegmentLog("/log", { disk, clock: new SimulatedClock(), random: new SeededRandom(1) });
}

type Log = Awaited<ReturnType<typeof openOn>>;

async function append(log: Log, count: number, bytes = MiB / 4): Promise<void> {
  const chunks = [Buffer.alloc(bytes, 1)];
  for (let added = 0; added < count; added++) {
    const index = logIndex(log.head + 1);
    await log.append({ index, time: index, epoch: epoch(1), chunks });
  }
}

test("SegmentLog.trim() frees a large segment that is still being written", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  await append(log, 20);
  await log.trim(logIndex(21));
  const { bytes, segments } = await log.stats();
  assert.ok(bytes < MiB, `${bytes} bytes`);
  assert.equal(segments.length, 1);
  assert.equal(log.first, 21);
  await append(log, 1);
  await log.close();
  const again = await openOn(disk);
  assert.equal(again.head, 21);
  assert.equal(again.headTime, 21);
});

test("SegmentLog.trim() within the current segment closes it, so that the next trim() frees it", async () => {
  const log = await openOn(new SimulatedDisk(new SeededRandom(1)));
  await append(log, 20);
  await log.trim(logIndex(10));
  assert.equal(log.first, 1);
  await append(log, 1);
  await log.trim(logIndex(21));
  assert.equal(log.first, 21);
  assert.equal((await log.stats()).segments.length, 1);
});

test("SegmentLog preallocates little space, and none in completed segments", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  await append(log, 320, MiB / 64);
  await log.trim(logIndex(10));
  await append(log, 16, MiB / 64);
  assert.ok(disk.usedBytes < 6.2 * MiB, `${disk.usedBytes} bytes for 5.25 MiB`);
  disk.setCapacity(disk.usedBytes + 4 * MiB);
  await append(log, 128, MiB / 64);
  assert.ok((await disk.freeBytes("/log")) > 1.7 * MiB, "half of it is written, a little is room");
});

test("SegmentLog preallocates unless its writes stay large", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  await append(log, 2);
  assert.ok(disk.usedBytes > 0.6 * MiB, `${disk.usedBytes} bytes for 0.5 MiB and zeros`);
  await append(log, 14);
  assert.ok(disk.usedBytes < 4.01 * MiB, `${disk.usedBytes} bytes for 4 MiB`);
  await append(log, 30, 100);
  assert.ok(disk.usedBytes > 4.2 * MiB, `${disk.usedBytes} bytes for 4 MiB and zeros`);
});

test("SegmentLog keeps acknowledged records when the power fails among writes of mixed sizes", async () => {
  for (const seed of seeds(20)) {
    const random = new SeededRandom(seed);
    const disk = new SimulatedDisk(random);
    const log = await openOn(disk);
    disk.powerOffAfter(1 + random.below(90));
    const sizes: number[] = [];
    const appendUntilFailure = async (): Promise<never> => {
      for (;;) {
        sizes.push(random.below(3) === 0 ? 150_000 : 100);
        await append(log, 1, sizes.at(-1));
      }
    };
    await assert.rejects(appendUntilFailure());
    const again = await openOn(disk.crash());
    assert.ok([sizes.length - 1, sizes.length].includes(again.head), `seed ${seed}`);
    await append(again, 1, 150_000);
    let count = 0;
    for await (const { index } of again.read(logIndex(1))) assert.equal(index, ++count);
    assert.equal(count, again.head);
  }
});

test("SegmentLog keeps working when there is no space for a new segment", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  await append(log, 20);
  disk.setCapacity(0);
  await log.trim(logIndex(21));
  disk.setCapacity(Number.MAX_SAFE_INTEGER);
  await append(log, 1).catch(() => log.recover());
  await append(log, 1);
  const read: number[] = [];
  for await (const { index } of log.read(logIndex(log.head))) read.push(index);
  assert.deepEqual(read, [log.head]);
  await log.close();
  assert.equal((await openOn(disk)).head, log.head);
});

test("SegmentLog.read() resumes where the last reader stopped", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  const open = disk.open.bind(disk);
  let bytes = 0;
  disk.open = async (...request) => {
    const file = await open(...request);
    const read = file.read.bind(file);
    file.read = async (...part) => {
      const count = await read(...part);
      bytes += count;
      return count;
    };
    return file;
  };
  for (let index = 1; index <= 60; index++) {
    const chunks = [Buffer.alloc(10_000)];
    await log.append({ index: logIndex(index), time: index, epoch: epoch(1), chunks });
    bytes = 0;
    for await (const record of log.read(logIndex(index))) assert.equal(record.index, index);
    assert.ok(bytes < 100_000, `${bytes} bytes for record ${index}`);
  }
  await log.close();
});

test("SegmentLog does not let a write wait for a whole step of preallocation", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  // This ends during the step from 3.75 to 7.75 MiB.
  while (disk.usedBytes < 4 * MiB) await append(log, 1, MiB / 64);
  await append(log, 1, 4 * MiB);
  assert.ok(disk.usedBytes < 7.5 * MiB, `${disk.usedBytes} bytes`);
  await log.close();
  assert.equal((await openOn(disk)).head, log.head);
});

test("SegmentLog.read() finds a recent record without searching the preallocated space", async (t) => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  const log = await openOn(disk);
  await append(log, 270, MiB / 64);
  const open = disk.open.bind(disk);
  let end = 0;
  t.mock.method(disk, "open", async (...args: Parameters<typeof open>) => {
    const file = await open(...args);
    const read = file.read.bind(file);
    file.read = (buffer, position) => {
      end = Math.max(end, position);
      return read(buffer, position);
    };
    return file;
  });
  for await (const { index } of log.read(logIndex(270))) assert.equal(index, 270);
  assert.ok(end > 0 && end < (271 * MiB) / 64, `a read began at ${end}`);
});
