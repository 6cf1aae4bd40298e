import assert from "node:assert/strict";
import { test } from "node:test";
import {
  filterBlockMayContain,
  encodeFilterPage,
  BloomFilterBuilder,
  filterBlockIndex,
  locateFilterPage,
  firstBlocksOfFilterPages,
  hashKey,
  isFilterPageIntact,
} from "./run-filter.ts";

/** Builds a filter for the keys, and queries it through its encoded pages as a run does. */
function filterOf(keys: readonly string[]): (key: string) => boolean {
  const builder = new BloomFilterBuilder();
  for (const key of keys) builder.add(key);
  const { blocks } = builder;
  const [bits] = [...builder.fill()];
  const file: Buffer[] = [];
  let offset = 1000;
  for (const first of firstBlocksOfFilterPages(blocks)) {
    const page = encodeFilterPage(bits ?? Buffer.of(), first, offset);
    file.push(page);
    offset += page.length;
  }
  const bytes = Buffer.concat([Buffer.alloc(1000), ...file]);
  return (key) => {
    const hash = hashKey(key);
    const place = locateFilterPage(filterBlockIndex(hash, blocks), { offset: 1000, blocks });
    const page = bytes.subarray(place.offset, place.offset + place.length);
    assert.ok(isFilterPageIntact(page, place.offset));
    return filterBlockMayContain(page, place.blockAt, hash);
  };
}

test("A filter holds every key of its run, and few others", () => {
  for (const count of [1, 50, 40_000]) {
    const mayHold = filterOf(Array.from({ length: count }, (_, n) => `Si\x01host=${n}`));
    for (let n = 0; n < count; n++) assert.ok(mayHold(`Si\x01host=${n}`));
    let wrong = 0;
    for (let n = 0; n < 20_000; n++) if (mayHold(`Si\x01host=x${n}`)) wrong++;
    assert.ok(wrong < 20_000 * 0.03, `${wrong} of 20,000`);
  }
});

test("isFilterPageIntact() detects a flipped bit and a page at the wrong offset", () => {
  const page = encodeFilterPage(new Uint8Array(640).fill(5), 0, 4096);
  assert.ok(isFilterPageIntact(page, 4096));
  assert.ok(!isFilterPageIntact(page, 0));
  page.writeUInt8(4, 100);
  assert.ok(!isFilterPageIntact(page, 4096));
});
