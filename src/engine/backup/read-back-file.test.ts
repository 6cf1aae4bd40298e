import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { ReadBackFile } from "./read-back-file.ts";

async function written(): Promise<{ readonly disk: SimulatedDisk; readonly file: ReadBackFile }> {
  const disk = new SimulatedDisk(new SeededRandom(1));
  await disk.makeDirectory("/d");
  const file = await ReadBackFile.create(disk, "/d/f");
  for (const size of [700_000, 0, 700_000, 5]) await file.append(Buffer.alloc(size, size));
  return { disk, file };
}

test("ReadBackFile has all pieces on disk when it is finished", async () => {
  const { disk, file } = await written();
  await file.finish();
  const read = await disk.open("/d/f", { mode: "read" });
  const end = Buffer.alloc(10);
  assert.equal(await read.read(end, 1_399_999), 6);
  assert.deepEqual([...end.subarray(0, 6)], [700_000 % 256, 5, 5, 5, 5, 5]);
});

test("ReadBackFile notices a bit that the disk has changed", async () => {
  const { disk, file } = await written();
  disk.flipBit("/d/f", 1_100_000, 3);
  await assert.rejects(file.finish(), /File \/d\/f reads back differently than it was written/);
});
