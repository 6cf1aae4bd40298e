import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedDisk } from "../../ports/simulated-disk.ts";
import { AppendedFile } from "./appended-file.ts";

test("AppendedFile gives back what the disk has, not what was appended", async () => {
  const disk = new SimulatedDisk(new SeededRandom(1));
  await disk.makeDirectory("/d");
  const file = await AppendedFile.create(disk, "/d/f");
  const pieces = [700_000, 0, 700_000, 5].map((size, at) => Buffer.alloc(size, at));
  for (const piece of pieces) await file.append(piece);
  disk.flipBit("/d/f", 100, 3);
  const expected = Buffer.concat(pieces).fill(8, 100, 101);
  assert.ok(expected.equals(await file.finish((chunks) => buffer(chunks))));
});
