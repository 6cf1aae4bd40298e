import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex } from "../../base/ids.ts";
import { MutationArena } from "../../log/mutation-arena.ts";
import { segmentName } from "../../log/segments/segment-format.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { inspectLog } from "./inspect-log.ts";

/** Writes five records, two per segment. */
async function logOfFive(): Promise<SimulatedDisk> {
  const random = new SeededRandom(1);
  const disk = new SimulatedDisk(random);
  const parts = { disk, clock: new SimulatedClock(), random };
  const log = await openSegmentLog("/log", parts, { segmentBytes: 2500 });
  for (let index = 1; index <= 5; index++) {
    const arena = new MutationArena();
    arena.put("key", Buffer.alloc(1000, "x"));
    const chunks = arena.chunks();
    await log.append({ index: logIndex(index), time: index, epoch: epoch(1), chunks });
  }
  return disk.kill();
}

test("inspectLog() reports the last index and the contents of the log", async () => {
  const { lastIndex, faults, segments } = await inspectLog(await logOfFive(), "/log");
  assert.deepEqual([lastIndex, faults], [5, []]);
  assert.deepEqual(
    segments.map(({ puts }) => puts),
    [2, 2, 1],
  );
});

test("inspectLog() finds a missing end, and names a damaged one once", async () => {
  const cut = await logOfFive();
  await cut.remove(`/log/${segmentName(5)}`);
  const { lastIndex, faults, missingEnd } = await inspectLog(cut, "/log");
  assert.equal(lastIndex, 4);
  assert.match(faults.join(), /^Log ends at record 4, in .*, but had records up to 5$/);
  assert.equal(missingEnd, faults[0]);
  const flipped = await logOfFive();
  flipped.flipBit(`/log/${segmentName(5)}`, 600, 1);
  const damaged = await inspectLog(flipped, "/log");
  assert.equal(damaged.missingEnd, undefined);
  assert.match(damaged.faults.join(), /^Log file .* is corrupt at offset \d+/);
});
