import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../test/support/torture.ts";
import type { Key } from "../base/key.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import type { RangeScanOptions, ReadView, Row } from "./base-tree.ts";
import { MemtableLayer, LayeredView } from "./layered-view.ts";
import { Memtable } from "./memtable.ts";
import { SCAN_TOMBSTONES_MAX, TombstoneLimitedScan } from "./tombstone-limited-scan.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);

/** A base tree with the keys 000 to 999 that counts its reads. */
class CountingBase implements ReadView {
  rangesOpened = 0;
  rangesClosed = 0;
  rowsRead = 0;

  get(key: Key): Uint8Array | undefined {
    return /^\d{3}$/.test(key) ? bytes("base") : undefined;
  }

  *range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): IterableIterator<Row> {
    this.rangesOpened++;
    const keys = Array.from({ length: 1000 }, (_, n) => String(n).padStart(3, "0"));
    if (options.reverse === true) keys.reverse();
    try {
      for (const key of keys) {
        if (key < start || (end !== undefined && key >= end)) continue;
        this.rowsRead++;
        yield [key, bytes("base")];
      }
    } finally {
      this.rangesClosed++;
    }
  }
}

function layered(base: ReadView, ...memtables: readonly Memtable[]): LayeredView {
  const [top = new Memtable(), ...below] = memtables;
  return new LayeredView(
    top.image(),
    below.map((table) => new MemtableLayer(table.image())),
    base,
  );
}

function keysOf(rows: Iterable<Row>): string {
  return Array.from(rows, ([key]) => key).join(" ");
}

test("LayeredView: the newest layer that has a key wins", () => {
  const newest = new Memtable();
  const older = new Memtable();
  older.set("001", bytes("older"));
  older.set("002", bytes("older"));
  older.set("003", null);
  newest.set("001", bytes("newest"));
  newest.deleteRange("002", "003");
  const view = layered(new CountingBase(), newest, older);
  const values = ["000", "001", "002", "003"].map((key) => view.get(key)?.toString());
  assert.deepEqual(values, ["base", "newest", undefined, undefined]);
  const rows = Array.from(view.range("", "004"), ([key, value]) => `${key} ${value}`);
  assert.deepEqual(rows, ["000 base", "001 newest"]);
});

test("LayeredView: a scan jumps over deleted ranges in both directions", () => {
  const newest = new Memtable();
  const older = new Memtable();
  older.deleteRange("001", "500");
  newest.deleteRange("500", "998");
  newest.set("600", bytes("newest"));
  for (const reverse of [false, true]) {
    const base = new CountingBase();
    const rows = keysOf(layered(base, newest, older).range("", undefined, { reverse }));
    const expected = ["000", "600", "998", "999"];
    assert.equal(rows, (reverse ? expected.toReversed() : expected).join(" "));
    assert.ok(base.rowsRead <= 4, `${base.rowsRead} rows read`);
  }
});

test("LayeredView: a limit counts rows, not tombstones", () => {
  const memtable = new Memtable();
  memtable.set("000", null);
  memtable.set("002", null);
  const view = layered(new CountingBase(), memtable);
  assert.equal(keysOf(view.range("", undefined, { limit: 2 })), "001 003");
  assert.equal(keysOf(view.range("", "004", { limit: 9, reverse: true })), "003 001");
  assert.equal(keysOf(view.range("", undefined, { limit: 0 })), "");
});

test("LayeredView: leaving a scan early closes the base tree's cursor", () => {
  const base = new CountingBase();
  for (const [key] of layered(base).range("", undefined)) if (key === "005") break;
  assert.equal(keysOf(layered(base).range("", undefined, { limit: 3 })), "000 001 002");
  assert.equal(base.rangesOpened, 2);
  assert.equal(base.rangesClosed, 2);
});

test("MemtableLayer: after drop(), reads fall through to the layers below", () => {
  const memtable = new Memtable();
  memtable.set("001", bytes("layer"));
  const layer = new MemtableLayer(memtable.image());
  const view = new LayeredView(new Memtable().image(), [layer], new CountingBase());
  assert.equal(view.get("001")?.toString(), "layer");
  layer.drop();
  assert.equal(view.get("001")?.toString(), "base");
});

test("LayeredView: a scan closes its cursors when `where` throws", () => {
  const base = new CountingBase();
  const where = (): boolean => assert.fail("refused");
  assert.throws(() => keysOf(layered(base).range("", undefined, { where })), /refused/);
  assert.equal(base.rangesClosed, 1);
});

for (const seed of seeds(1, 1)) {
  test(`a scan stops at the deleted rows of a nested view, and continues, seed ${seed}`, () => {
    const random = new SeededRandom(seed);
    const [upper, lower] = [new Memtable(), new Memtable()];
    const keys = Array.from({ length: 6 * SCAN_TOMBSTONES_MAX }, (_, at) => `k${1e5 + at}`);
    // The second half has puts above deleted rows, also where the nested scan is continued.
    for (const [at, key] of keys.entries()) {
      lower.set(key, random.below(3000) === 0 ? bytes("lower") : null);
      if (random.below(at < keys.length / 2 ? 500 : 2) === 0)
        upper.set(key, random.below(2) === 0 ? bytes("upper") : null);
    }
    const view = layered(layered(new CountingBase(), lower), upper);
    const expected = keys.filter((key) => view.get(key) !== undefined);
    // The first scan records the deleted ranges, which the others skip.
    for (const [at, reverse] of [seed % 2 === 0, true, false].entries()) {
      const scan = new TombstoneLimitedScan("k", "l", reverse);
      const pages: string[][] = [];
      while (scan.next !== undefined) pages.push(Array.from(scan.rows(view), ([key]) => key));
      assert.deepEqual(pages.flat(), reverse ? expected.toReversed() : expected);
      assert.ok(at > 0 || pages.length >= 5, `${pages.length} pages`);
    }
  });
}
