import assert from "node:assert/strict";
import { test } from "node:test";
import { PageCache } from "./page-cache.ts";
import type { CachedPagesByOffset } from "./page-cache.ts";

type Pages = CachedPagesByOffset<{ readonly bytes: Buffer }>;

const page = () => ({ bytes: Buffer.alloc(1000) });

test("PageCache stays within its size limit, and keeps recently used pages", () => {
  const cache = new PageCache(20_000);
  const pages: Pages = new Map();
  for (let offset = 0; offset < 100; offset++) {
    cache.add(pages, offset, page());
    const used = pages.get(0);
    if (used !== undefined) used.wasUsed = true;
    assert.ok(cache.bytes <= 20_000);
  }
  assert.ok(pages.has(0), "used in each round");
  assert.ok(!pages.has(1));
  assert.ok(pages.size >= 10);
});

test("PageCache evicts the pages of a deleted run", () => {
  const cache = new PageCache(20_000);
  const gone: Pages = new Map();
  const pages: Pages = new Map();
  for (let offset = 0; offset < 10; offset++) cache.add(gone, offset, page());
  gone.clear();
  for (let offset = 0; offset < 15; offset++) cache.add(pages, offset, page());
  assert.equal(pages.size, 15);
});

test("PageCache.add() returns the page even if all other pages are in use", () => {
  const cache = new PageCache(5000);
  const pages: Pages = new Map();
  for (let offset = 0; offset < 50; offset++) {
    for (const each of pages.values()) each.wasUsed = true;
    const added = page();
    assert.equal(cache.add(pages, offset, added).page, added);
  }
});

test("PageCache.remove() frees the pages of one run at once", () => {
  const cache = new PageCache(20_000);
  const [gone, kept]: [Pages, Pages] = [new Map(), new Map()];
  cache.add(kept, 0, page());
  const { bytes } = cache;
  for (let offset = 0; offset < 10; offset++) cache.add(gone, offset, page());
  cache.remove(gone);
  assert.deepEqual([cache.bytes, gone.size, kept.size], [bytes, 0, 1]);
});
