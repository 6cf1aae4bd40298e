import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../test/support/test-shard.ts";
import { logIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Mutation } from "../store/base-tree.ts";
import { Memtable } from "../store/memtable.ts";
import { iterateSnapshotMutations } from "../store/memtable/snapshot-mutation-iterator.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { encodeRowPage, encodePageRequest, applyRowPage } from "./row-pages.ts";

test("pages hold every row once, and a row that is larger than a page", async () => {
  const base = openMemoryTree(new MemoryTreeStorage());
  const sizes = [300_000, 300_000, 2_000_000, 0, 10, 600_000];
  const rows = sizes.map((size, at): Mutation => {
    return { kind: "put", key: `k${at}`, value: Buffer.alloc(size, at) };
  });
  await base.write(rows, logIndex(7));
  const copied = new Memtable();
  let pages = 0;
  for (let next: Key | undefined = ""; next !== undefined; pages++) {
    const page = applyRowPage(encodeRowPage(base, encodePageRequest(next)), copied);
    assert.equal(page.from, 8);
    next = page.next;
  }
  assert.equal(pages, 5);
  const [cleared, ...puts] = iterateSnapshotMutations(copied.image());
  assert.deepEqual(cleared, { kind: "deleteRange", start: "", end: undefined });
  assert.deepEqual(puts, rows);
});

test("a page that was corrupted in transit is rejected", () => {
  const base = openMemoryTree(new MemoryTreeStorage());
  const page = encodeRowPage(base, Buffer.from([0, 0, 1, 0]));
  assert.deepEqual(applyRowPage(page, new Memtable()), { from: 1, next: undefined, bytes: 2 });
  page[page.length - 1] = 1;
  assert.throws(() => applyRowPage(page, new Memtable()), hasCode("CORRUPTION"));
});
