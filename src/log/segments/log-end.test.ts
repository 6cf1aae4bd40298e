import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { logEndFilePath, readLogEndIndex } from "./log-end.ts";
import type { SegmentLogSettings } from "./segment-appender.ts";
import { segmentHeaderBytes, segmentName } from "./segment-format.ts";
import { openSegmentLog } from "./segment-log.ts";
import type { SegmentLog } from "./segment-log.ts";

/** This size fits two records in each segment. */
const segmentBytes = 2500;
const records = 5;

function openOn(disk: SimulatedDisk, settings: Partial<SegmentLogSettings> = {}) {
  const components = { disk, clock: new SimulatedClock(), random: new SeededRandom(1) };
  return openSegmentLog("/log", components, { segmentBytes, ...settings });
}

async function append(log: SegmentLog, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    const chunks = [Buffer.alloc(1000, "x")];
    await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
  }
}

/** A disk with five records in three segments, after a kill, or close() and a power loss. */
async function logOf(seed: number, end: "kill" | "close"): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk(new SeededRandom(seed));
  const log = await openOn(disk);
  await append(log, records);
  if (end === "kill") return disk.kill();
  await log.close();
  return disk.crash();
}

async function cut(disk: SimulatedDisk, firstIndex: number, bytes: number): Promise<void> {
  const file = await disk.open(`/log/${segmentName(firstIndex)}`, { mode: "write" });
  await file.truncate(bytes);
  await file.close();
}

const damages: Record<string, (disk: SimulatedDisk) => Promise<void>> = {
  "the newest segment missing": (disk) => disk.remove(`/log/${segmentName(5)}`),
  "the newest segment cut": (disk) => cut(disk, 5, 500),
  "the newest segment empty": (disk) => cut(disk, 5, 0),
  "the newest segment without records": (disk) => cut(disk, 5, segmentHeaderBytes),
  "the two newest segments missing": async (disk) => {
    for (const firstIndex of [3, 5]) await disk.remove(`/log/${segmentName(firstIndex)}`);
  },
  "all segments missing": async (disk) => {
    for (const firstIndex of [1, 3, 5]) await disk.remove(`/log/${segmentName(firstIndex)}`);
  },
  "end missing": (disk) => disk.remove(logEndFilePath("/log")),
};

for (const [name, damage] of Object.entries(damages)) {
  for (const end of ["kill", "close"] as const) {
    test(`openSegmentLog() refuses a log with ${name}, after ${end}, each time`, async () => {
      const disk = await logOf(1, end);
      await damage(disk);
      for (let start = 0; start < 2; start++) {
        await assert.rejects(openOn(disk), (error: Error) => {
          assert.match(error.message, /^Log ends at record \d, in .*`cronosdb repair`$/);
          return hasCode("CORRUPTION")(error);
        });
      }
    });
  }
}

test("openSegmentLog() accepts a log from a version without the end file", async () => {
  const disk = await logOf(1, "kill");
  // Clear the header's flag, which earlier versions did not set.
  await disk.remove(logEndFilePath("/log"));
  const path = `/log/${segmentName(5)}`;
  const file = await disk.open(path, { mode: "write" });
  const { decodeSegmentHeader, encodeSegmentHeader } = await import("./segment-format.ts");
  const bytes = Buffer.alloc(segmentHeaderBytes);
  await file.read(bytes, 0);
  const header = decodeSegmentHeader(bytes);
  assert.ok(typeof header !== "string");
  await file.write([encodeSegmentHeader({ ...header, hasEnd: false })], 0);
  const log = await openOn(disk);
  assert.equal(log.head, records);
  await append(log, 1);
  assert.equal(await readLogEndIndex(disk, "/log"), records + 1);
});

test("readLogEndIndex() returns 0 for an incomplete file", async () => {
  const disk = await logOf(1, "kill");
  assert.equal(await readLogEndIndex(disk, "/log"), records);
  const file = await disk.open(logEndFilePath("/log"), { mode: "write" });
  await file.write([Buffer.of(1)], 8);
  assert.equal(await readLogEndIndex(disk, "/log"), 0);
  await file.truncate(0);
  assert.equal(await readLogEndIndex(disk, "/log"), 0);
  assert.equal((await openOn(disk)).head, records);
});
