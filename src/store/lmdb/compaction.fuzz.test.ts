/** Compacts and copies a tree amid random flushes, and compares it with a model. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import fc from "fast-check";
import { logIndex } from "../../base/ids.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { Mutation, ReadView } from "../base-tree.ts";
import { copyLmdbTree } from "./copy-lmdb-tree.ts";
import { openLmdbTree } from "./lmdb-tree.ts";
import { verifyLmdbTree } from "./verify-lmdb-tree.ts";

const KEYS = 6_000;
const keyOf = (n: number) => `k${String(n).padStart(5, "0")}`;
const listRows = (view: ReadView) =>
  Array.from(view.range("", undefined), ([key, value]) => `${key} ${value.length} ${value[0]}`);

function newTree(t: TestContext, seed = 0) {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-compact-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const tree = openLmdbTree(directory);
  const model = new Map<string, string>();
  const random = new SeededRandom(seed);
  const below = (end: number) => Buffer.from(random.bytes(4)).readUInt32LE() % end;
  /** Deletes a range, and then puts or deletes one in `step` keys. */
  const flush = (step: number, deletedPercent: number): Promise<void> => {
    const [start, index] = [below(KEYS), tree.appliedIndex + 1];
    const range = { start: keyOf(start), end: keyOf(start + below(300)) };
    const mutations: Mutation[] = [{ kind: "deleteRange", ...range }];
    for (const key of model.keys()) if (key >= range.start && key < range.end) model.delete(key);
    for (let n = below(step); n < KEYS; n += step) {
      const key = keyOf(n);
      const value = Buffer.alloc(below(100) === 0 ? 2_000 + below(20_000) : 1 + below(200), index);
      const isDeleted = below(100) < deletedPercent;
      mutations.push(isDeleted ? { kind: "delete", key } : { kind: "put", key, value });
      if (isDeleted) model.delete(key);
      else model.set(key, `${key} ${value.length} ${value[0]}`);
    }
    return tree.write(mutations, logIndex(index));
  };
  return { directory, tree, flush, expected: () => [...model.values()].toSorted() };
}

test("a compaction amid flushes keeps every row, and snapshots keep theirs", async (t) => {
  const property = fc.asyncProperty(fc.nat(), async (seed) => {
    const { directory, tree, flush, expected } = newTree(t, seed);
    await flush(1, 0);
    const [snapshot, before] = [tree.snapshot(), expected()];
    const scan = snapshot.range("", undefined)[Symbol.iterator]();
    scan.next();
    let flushing: Promise<void> = Promise.resolve();
    await tree.compact(async () => {
      await flushing;
      flushing = flush(3, 20);
    });
    await flushing;
    await flush(7, 20);
    assert.deepEqual(listRows(tree), expected());
    assert.equal([...{ [Symbol.iterator]: () => scan }].length, before.length - 1);
    assert.deepEqual(listRows(snapshot), before);
    snapshot.release();
    const { appliedIndex } = tree;
    await tree.close();
    assert.deepEqual(readdirSync(directory).toSorted(), ["base.mdb", "base.mdb-lock"]);
    const reopened = openLmdbTree(directory);
    assert.deepEqual([reopened.appliedIndex, listRows(reopened)], [appliedIndex, expected()]);
    await reopened.close();
  });
  await fc.assert(property, { numRuns: 3 });
});

test("a copy has only the pages in use, and can be written to", async (t) => {
  const property = fc.asyncProperty(
    fc.nat(),
    fc.constantFrom(50, 90, 100),
    async (seed, percent) => {
      const { directory, tree, flush, expected } = newTree(t, seed);
      await flush(1, 0);
      await flush(1, percent);
      const to = join(directory, "copy");
      assert.equal(await copyLmdbTree(directory, to), 2);
      assert.ok(statSync(join(to, "base.mdb")).size <= tree.stats().bytesUsed + 4 * 4096);
      await tree.close();
      const copy = openLmdbTree(to);
      assert.deepEqual(listRows(copy), expected());
      const everything: Mutation = { kind: "deleteRange", start: "", end: undefined };
      await copy.write(
        [everything, { kind: "put", key: "a", value: Buffer.alloc(9_000, 7) }],
        logIndex(3),
      );
      assert.deepEqual(listRows(copy), ["a 9000 7"]);
      await copy.close();
      assert.equal((await verifyLmdbTree(to)).appliedIndex, 3);
    },
  );
  await fc.assert(property, { numRuns: 4 });
});

test("the first commit to a copy or a compacted file may free many pages", async (t) => {
  const { directory, tree } = newTree(t);
  const keys = Array.from({ length: 3_000 }, (_, n) => keyOf(n));
  await tree.write(
    keys.map((key) => ({ kind: "put", key, value: Buffer.alloc(1_000) })),
    logIndex(1),
  );
  await copyLmdbTree(directory, join(directory, "copy"));
  await tree.compact(async () => {});
  for (const each of [tree, openLmdbTree(join(directory, "copy"))]) {
    for (const rest of [0, 1]) {
      const some = keys.filter((_, n) => n % 3 === rest);
      await each.write(
        some.map((key) => ({ kind: "delete", key })),
        logIndex(2 + rest),
      );
    }
    assert.equal(listRows(each).length, 1_000);
    await each.close();
  }
});

test("a copy has no bytes of deleted values", async (t) => {
  const { directory, tree } = newTree(t);
  const put = (key: string, text: string): Mutation => ({
    kind: "put",
    key,
    value: Buffer.from(text),
  });
  await tree.write(
    [put("a", "kept"), put("b", "secret"), put("c", "secret".repeat(2_000))],
    logIndex(1),
  );
  await tree.write([{ kind: "deleteRange", start: "b", end: undefined }], logIndex(2));
  await copyLmdbTree(directory, join(directory, "copy"));
  await tree.close();
  const bytes = readFileSync(join(directory, "copy/base.mdb"));
  assert.deepEqual([bytes.includes("kept"), bytes.includes("secret")], [true, false]);
});

test("an abandoned compaction leaves the tree as it was", async (t) => {
  const { directory, tree, flush, expected } = newTree(t);
  await flush(1, 0);
  const abandon = async (rowsCopied: number) => assert.equal(rowsCopied, 0, "abandoned");
  await assert.rejects(tree.compact(abandon), /abandoned/);
  await flush(5, 0);
  assert.deepEqual(listRows(tree), expected());
  assert.deepEqual(readdirSync(directory).toSorted(), ["base.mdb", "base.mdb-lock"]);
  await tree.close();
});
