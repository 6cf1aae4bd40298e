import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import type { SegmentLogSettings } from "./segment-appender.ts";
import { openSegmentLog } from "./segment-log.ts";
import type { SegmentLog } from "./segment-log.ts";

/** This size fits two records in each segment. */
const segmentBytes = 2500;

function openOn(disk: SimulatedDisk, fsyncMode: SegmentLogSettings["fsyncMode"]) {
  const components = { disk, clock: new SimulatedClock(), random: new SeededRandom(1) };
  return openSegmentLog("/log", components, { segmentBytes, fsyncMode });
}

async function append(log: SegmentLog): Promise<void> {
  const chunks = [Buffer.alloc(1000, "x")];
  await log.append({ index: logIndex(log.head + 1), time: 1, epoch: epoch(1), chunks });
}

test("openSegmentLog() always succeeds after a power loss, in any fsync mode", async () => {
  for (const seed of seeds(300)) {
    const fsyncMode = seed % 2 === 0 ? "batch" : "periodic";
    let disk = new SimulatedDisk(new SeededRandom(seed));
    for (let life = 0; life < 4; life++) {
      disk.powerOffAfter(5 + ((seed * 7 + life * 13) % 40));
      try {
        const log = await openOn(disk, fsyncMode);
        for (;;) {
          await append(log);
          if (log.head % 3 === 0) await log.sync();
        }
      } catch (error) {
        assert.ok(disk.isStopped, `seed ${seed}: ${error}`);
      }
      disk = disk.crash();
    }
    await openOn(disk, fsyncMode);
  }
});
