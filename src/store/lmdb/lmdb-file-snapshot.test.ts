import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../test/support/test-shard.ts";
import { logIndex } from "../../base/ids.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import type { Mutation } from "../base-tree.ts";
import { LmdbFileSnapshot } from "./lmdb-file-snapshot.ts";
import { openLmdbTree } from "./lmdb-tree.ts";

const rowCount = 300;

function rows(fill: number): Mutation[] {
  return Array.from({ length: rowCount }, (_, n) => {
    return { kind: "put", key: `k${n}`, value: Buffer.alloc(500, fill) };
  });
}

test("LmdbFileSnapshot reads one commit while later commits are made", async (t) => {
  const parent = await mkdtemp(join(tmpdir(), "cronosdb-held-"));
  t.after(() => rm(parent, { recursive: true }));
  await assert.rejects(LmdbFileSnapshot.open(new RealDisk(), parent), hasCode("NOT_FOUND"));
  for (const name of ["data", "copy"]) await mkdir(join(parent, name));
  const tree = openLmdbTree(join(parent, "data"));
  for (let index = 1; index <= 3; index++) await tree.write(rows(index), logIndex(index));
  const held = await LmdbFileSnapshot.open(new RealDisk(), join(parent, "data"));
  assert.deepEqual([held.appliedMin, held.appliedMax], [3, 3]);
  const pieces: Buffer[] = [];
  let index = 4;
  for await (const piece of held.bytes(65_536)) {
    pieces.push(Buffer.from(piece));
    await tree.write(rows(index), logIndex(index));
    index++;
  }
  await held.close();
  await tree.close();
  assert.ok(index > 5);
  await writeFile(join(parent, "copy", "base.mdb"), Buffer.concat(pieces));
  const copy = openLmdbTree(join(parent, "copy"));
  for (const value of [3, 99]) {
    assert.equal(copy.appliedIndex, value);
    const values = Array.from(copy.range("", undefined), ([, bytes]) => bytes[0]);
    assert.deepEqual(
      values,
      Array.from({ length: rowCount }, () => value),
    );
    await copy.write(rows(99), logIndex(99));
  }
  await copy.close();
});

test("LmdbFileSnapshot counts the records of an unfinished flush in appliedMax", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-held-"));
  t.after(() => rm(directory, { recursive: true }));
  const tree = openLmdbTree(directory);
  await tree.write(rows(1), logIndex(1));
  const unfinished = function* (): Generator<Mutation> {
    for (let n = 0; n < 3_000; n++)
      yield { kind: "put", key: `n${10_000 + n}`, value: Buffer.of(1) };
    throw new Error("Interrupted");
  };
  await assert.rejects(tree.write({ [Symbol.iterator]: unfinished }, logIndex(7)));
  await tree.close();
  const held = await LmdbFileSnapshot.open(new RealDisk(), directory);
  await held.close();
  assert.deepEqual([held.appliedMin, held.appliedMax], [1, 7]);
});
