/** Compares a memtable with a plain array, using range deletions that are large enough for marks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { LayeredView } from "../layered-view.ts";
import { Memtable, VERSIONED_ROWS_MAX } from "../memtable.ts";
import type { MemtableSnapshot } from "../memtable.ts";
import { packKey } from "../packed-key.ts";
import { iterateSnapshotMutations } from "./snapshot-mutation-iterator.ts";
import { DELETED_ROW_MARKER, rowOverheadBytes } from "./versioned-rows.ts";

const KEYS = 1.5 * VERSIONED_ROWS_MAX;
const keyAt = (at: number) => String(10_000 + at) + "x".repeat(at % 13);
const indexOf = (key = "") => Number.parseInt(key) - 10_000;
const nothing = { get: () => undefined, range: () => [] };

/** For each key, the length of its value, or how it was deleted. */
type Model = (number | "deleted" | "swept" | undefined)[];
const emptyModel = (): Model => Array.from({ length: KEYS }, () => undefined);

function check(image: MemtableSnapshot, model: Model): void {
  const flushed = emptyModel();
  for (const each of iterateSnapshotMutations(image)) {
    if (each.kind === "deleteRange") flushed.fill("swept", indexOf(each.start), indexOf(each.end));
    else flushed[indexOf(each.key)] = each.kind === "put" ? each.value.length : "deleted";
  }
  const scanned = new Map(new LayeredView(image, [], nothing).range("", undefined));
  let bytes = image.hiddenCount * rowOverheadBytes;
  for (const [at, state] of model.entries()) {
    const key = keyAt(at);
    const length = typeof state === "string" ? null : state;
    const entry = image.lookup(key);
    assert.equal(entry && entry.length, length);
    assert.equal(scanned.get(key)?.length, length ?? undefined);
    assert.equal(typeof flushed[at] === "string" ? null : flushed[at], length);
    // A sweep leaves the tombstones in ranges that are already known to have no values.
    const id = image.rows.keys.find(packKey(key));
    const isTombstone = id !== 0 && image.rows.lengthOf(id, image) === DELETED_ROW_MARKER;
    if (state === "swept" ? isTombstone : state !== undefined)
      bytes += rowOverheadBytes + key.length + (length ?? 0);
  }
  assert.equal(image.rowBytes, bytes);
}

test("Memtable: images, rollbacks, flushes and sizes are right after large range deletions", () => {
  const run = (seed: number): void => {
    const random = new SeededRandom(seed);
    let memtable = new Memtable();
    let model = emptyModel();
    const states = [{ image: memtable.image(), rows: [...model] }];
    for (let round = 0; round < 16; round++) {
      if (round % 2 === 1) {
        const [from, to] = [random.below(KEYS / 6), KEYS - random.below(KEYS / 6)];
        memtable.deleteRange(keyAt(from), keyAt(to));
        model.fill("swept", from, to);
      } else {
        for (let left = random.below(2) === 0 ? 50 : 3 * KEYS; left > 0; left--) {
          const [at, length] = [random.below(KEYS), random.below(20)];
          memtable.set(keyAt(at), length === 1 ? null : new Uint8Array(length));
          model[at] = length === 1 ? "deleted" : length;
        }
      }
      if (random.below(3) === 0) continue;
      states.push({ image: memtable.image(), rows: [...model] });
      if (random.below(3) > 0) continue;
      const { image, rows } = states[random.below(states.length)] ?? assert.fail();
      [memtable, model] = [new Memtable(image), [...rows]];
      check(memtable.image(), model);
    }
    for (const { image, rows } of states) check(image, rows);
  };
  fc.assert(fc.property(fc.noShrink(fc.nat()), run), { numRuns: 1 });
});

test("Memtable: a range deletion works when no more sweeps can be marked", () => {
  const memtable = new Memtable();
  for (let at = 0; at < KEYS; at++) memtable.set(keyAt(at), Buffer.of(1));
  for (let sweep = 0; sweep < 70; sweep++) memtable.rows.sweepMany({ take: () => 0 });
  const before = memtable.image();
  memtable.deleteRange(keyAt(0), keyAt(KEYS));
  check(before, emptyModel().fill(1));
  check(memtable.image(), emptyModel().fill("swept"));
});
