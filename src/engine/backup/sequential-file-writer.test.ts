import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { SequentialFileWriter } from "./sequential-file-writer.ts";

test("SequentialFileWriter reads back from the disk, not from its buffers", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  await disk.makeDirectory("/d");
  const file = await SequentialFileWriter.create(disk, "/d/f");
  const pieces = [700_000, 0, 2_700_000, 5].map((size, at) => Buffer.alloc(size, at));
  const expected = Buffer.concat(pieces).fill(8, 100, 101);
  for (const piece of pieces) await file.append(piece).then(() => piece.fill(99));
  disk.flipBit("/d/f", 100, 3);
  const read: Buffer[] = [];
  await file.finish(async (chunks) => {
    for await (const chunk of chunks) read.push(Buffer.from(chunk));
  });
  assert.ok(expected.equals(Buffer.concat(read)));
});
