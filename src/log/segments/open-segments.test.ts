import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { segmentHeaderBytes, segmentName } from "./segment-format.ts";
import type { SegmentLogSettings } from "./segment-appender.ts";
import { openSegmentLog } from "./segment-log.ts";
import type { SegmentLog } from "./segment-log.ts";

async function openOn(disk: SimulatedDisk, settings: Partial<SegmentLogSettings> = {}) {
  const components = { disk, clock: new SimulatedClock(), random: new SeededRandom(1) };
  return openSegmentLog("/log", components, settings);
}

function append(log: SegmentLog, index: number): Promise<void> {
  return log.append({ index: logIndex(index), time: index, epoch: epoch(1), chunks: [] });
}

/** Creates segment `firstIndex` from the first `length` bytes of segment 1's header. */
async function leavePartOfHeader(disk: SimulatedDisk, firstIndex: number, length: number) {
  const first = await disk.open(`/log/${segmentName(1)}`, { mode: "read" });
  const header = Buffer.alloc(segmentHeaderBytes);
  await first.read(header, 0);
  const file = await disk.open(`/log/${segmentName(firstIndex)}`, { mode: "write" });
  await file.truncate(0);
  await file.write([header.subarray(0, length)], 0);
}

test("openSegments() removes a last segment with an incomplete header", async () => {
  for (const length of [0, 1, 63]) {
    const disk = new SimulatedDisk(new SeededRandom(1));
    const log = await openOn(disk);
    await log.append({ index: logIndex(1), time: 5, epoch: epoch(1), chunks: [Buffer.of(1)] });
    await log.close();
    await leavePartOfHeader(disk, 2, length);
    const again = await openOn(disk);
    assert.equal(again.head, 1);
    assert.equal(again.headTime, 5);
    await again.append({ index: logIndex(2), time: 6, epoch: epoch(1), chunks: [] });
    await again.close();
    assert.equal((await openOn(disk)).head, 2);
  }
});

test("openSegments() begins a new log if the first header is not complete", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  await (await openOn(disk)).close();
  await leavePartOfHeader(disk, 1, 20);
  assert.equal((await openOn(disk)).head, 0);
});

test("openSegments() refuses a log whose only segment, not the first, has no header", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  await (await openOn(disk)).close();
  await leavePartOfHeader(disk, 7, 20);
  await disk.remove(`/log/${segmentName(1)}`);
  await assert.rejects(openOn(disk), (error) => isCronosError(error, "CORRUPTION"));
});

/**
 * A sync fails after a successful one, and the process dies. The next process can read the unsynced
 * data, but syncing again does not make that data durable, so it must be rewritten.
 */
async function expectKept(
  segmentBytes: number,
  end: (log: SegmentLog) => Promise<void>,
): Promise<void> {
  const settings = { fsyncMode: "periodic", segmentBytes } as const;
  for (const seed of seeds(20)) {
    const disk = new SimulatedDisk(new SeededRandom(seed));
    const log = await openOn(disk, settings);
    await append(log, 1);
    log.onSync(() => disk.failNext("sync", "EIO"));
    await end(log);
    const next = disk.kill();
    const again = await openOn(next, settings);
    assert.equal(again.head, 1);
    await append(again, 2);
    await again.sync();
    assert.equal((await openOn(next.crash(), settings)).head, 2);
  }
}

test("openSegments() writes a header again that may not be durable", async () => {
  // The second record begins a segment.
  await expectKept(150, async (log) => {
    await assert.rejects(append(log, 2), (error) => isCronosError(error, "IO"));
  });
});

test("openSegments() writes the mark of close() again, which may not be durable", async () => {
  await expectKept(4096, (log) => log.close());
});
