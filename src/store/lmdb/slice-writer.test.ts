import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { openLmdbTree } from "./lmdb-tree.ts";
import { FlushSliceWriter } from "./slice-writer.ts";

test("FlushSliceWriter begins a slice with an oversized row, so that the map is checked for it", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-slices-"));
  const tree = openLmdbTree(directory);
  t.after(() => tree.close().then(() => rm(directory, { recursive: true })));
  const { putSlice } = FlushSliceWriter.prototype;
  const announced: number[] = [];
  function note(this: FlushSliceWriter, ...args: Parameters<typeof putSlice>): void {
    announced.push(this.oversizedBytes);
    putSlice.apply(this, args);
  }
  t.mock.method(FlushSliceWriter.prototype, "putSlice", note);
  const bytes = 32 * 1024 * 1024 + 1;
  const put = (key: string, length: number) =>
    ({ kind: "put", key, value: Buffer.alloc(length) }) as const;
  await tree.write([put("a", 1), put("b", bytes), put("c", 1)], logIndex(1));
  assert.deepEqual(announced, [0, bytes, 0]);
  assert.equal(tree.get("b")?.length, bytes);
});
