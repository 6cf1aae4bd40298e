import assert from "node:assert/strict";
import { test } from "node:test";
import { Memtable } from "./memtable.ts";
import { iterateSnapshotMutations } from "./memtable/snapshot-mutation-iterator.ts";
import { rowOverheadBytes } from "./memtable/versioned-rows.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);

test("Memtable: an entry takes precedence over deleted ranges, and those over lower layers", () => {
  const memtable = new Memtable();
  memtable.set("a", bytes("1"));
  memtable.set("c", null);
  memtable.deleteRange("d", "f");
  memtable.set("e", bytes("2"));
  for (const reader of [memtable, memtable.image()]) {
    assert.deepEqual(reader.lookup("a"), bytes("1"));
    assert.equal(reader.lookup("b"), undefined);
    assert.equal(reader.lookup("c"), null);
    assert.equal(reader.lookup("d"), null);
    assert.deepEqual(reader.lookup("e"), bytes("2"));
    assert.equal(reader.lookup("f"), undefined);
  }
});

test("Memtable: deleteRange() removes older entries and leaves newer ones", () => {
  const memtable = new Memtable();
  memtable.set("a", bytes("1"));
  memtable.set("b", bytes("1"));
  memtable.deleteRange("a", undefined);
  memtable.set("b", bytes("2"));
  assert.equal(memtable.lookup("a"), null);
  assert.deepEqual(memtable.lookup("b"), bytes("2"));
});

test("Memtable: an image stays as it was, and is the same while nothing is written", () => {
  const memtable = new Memtable();
  memtable.set("a", bytes("1"));
  const image = memtable.image();
  assert.equal(memtable.image(), image);
  memtable.set("a", bytes("2"));
  memtable.deleteRange("a", "b");
  assert.notEqual(memtable.image(), image);
  assert.deepEqual(image.lookup("a"), bytes("1"));
  const resumed = new Memtable(image);
  resumed.set("b", bytes("3"));
  assert.equal(image.lookup("b"), undefined);
  assert.equal(resumed.image().entryCount, 2);
});

test("Memtable: rowBytes follow puts, overwrites, deletions and deleted ranges", () => {
  const memtable = new Memtable();
  memtable.set("key", bytes("four"));
  assert.equal(memtable.rowBytes, rowOverheadBytes + 3 + 4);
  memtable.set("key", bytes("sixsix"));
  assert.equal(memtable.rowBytes, rowOverheadBytes + 3 + 6);
  memtable.set("key", null);
  assert.equal(memtable.rowBytes, rowOverheadBytes + 3);
  memtable.deleteRange("a", "z");
  const rangeBytes = memtable.rowBytes;
  memtable.deleteRange("b", "c");
  assert.equal(memtable.rowBytes, rangeBytes);
  assert.equal(new Memtable(memtable.image()).rowBytes, rangeBytes);
});

test("iterateSnapshotMutations() gives deleted ranges first, then entries by key", () => {
  const memtable = new Memtable();
  memtable.set("b", bytes("2"));
  memtable.deleteRange("c", "d");
  memtable.set("a", null);
  assert.deepEqual(
    [...iterateSnapshotMutations(memtable.image())],
    [
      { kind: "deleteRange", start: "c", end: "d" },
      { kind: "delete", key: "a" },
      { kind: "put", key: "b", value: bytes("2") },
    ],
  );
});

test("SnapshotMutationIterator.within() cuts ranges to the spans and leaves out what is between", () => {
  const memtable = new Memtable();
  memtable.deleteRange("b", "f");
  for (const key of ["a", "b", "c", "d", "e", "g"]) memtable.set(key, Buffer.of(1));
  const spans = [
    { start: "b", end: "c" },
    { start: "e", end: undefined },
  ];
  const mutations = [...iterateSnapshotMutations(memtable.image()).within(spans)];
  assert.deepEqual(
    mutations.map((each) => (each.kind === "deleteRange" ? [each.start, each.end] : each.key)),
    [["b", "c"], ["e", "f"], "b", "e", "g"],
  );
});

test("Memtable: a range deletion behaves the same with many entries as with few", () => {
  const memtable = new Memtable();
  const keys = Array.from({ length: 5_000 }, (_, at) => `k${String(at).padStart(4, "0")}`);
  memtable.set("j", bytes("0"));
  const { rowBytes: before } = memtable;
  for (const key of keys) memtable.set(key, bytes("1"));
  const image = memtable.image();
  memtable.deleteRange("k", "k4990");
  for (const key of ["k0001", "k3000", "k4000"]) memtable.set(key, bytes("2"));
  const later = memtable.image();
  memtable.deleteRange("k3", "k4");
  memtable.set("k3000", bytes("3"));
  const read = (reader: Pick<Memtable, "lookup">) => {
    const found = ["j", "k0001", "k2000", "k3000", "k4000", "k4990"].map((key) => {
      return reader.lookup(key);
    });
    return found.map((value) => (value ? Buffer.from(value).toString() : value));
  };
  assert.deepEqual(read(image), ["0", "1", "1", "1", "1", "1"]);
  assert.deepEqual(read(later), ["0", "2", null, "2", "2", "1"]);
  assert.deepEqual(read(memtable), ["0", "2", null, "3", "2", "1"]);
  assert.deepEqual(read(new Memtable(later)), ["0", "2", null, "2", "2", "1"]);
  memtable.deleteRange("k", "l");
  const rest = memtable.rowBytes - before;
  assert.ok(rest > 0 && rest <= 4 * rowOverheadBytes, `${rest}`);
});
