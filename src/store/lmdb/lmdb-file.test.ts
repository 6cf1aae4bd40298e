import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import { checkLmdbFile } from "./lmdb-file.ts";
import { openLmdbTree } from "./lmdb-tree.ts";

/** Creates and closes a tree with 200 rows, some of them large enough for overflow pages. */
async function treeFile(context: TestContext): Promise<{ directory: string; file: string }> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-file-"));
  context.after(() => rm(directory, { recursive: true }));
  const tree = openLmdbTree(directory);
  await tree.write(
    Array.from({ length: 200 }, (_, n) => {
      const value = Buffer.alloc(n % 20 === 19 ? 9_000 : 500, `${n}`);
      return { kind: "put", key: `k${n}`, value } as const;
    }),
    logIndex(1),
  );
  await tree.close();
  return { directory, file: join(directory, "base.mdb") };
}

test("checkLmdbFile() distinguishes a file that LMDB wrote from a missing file", async (context) => {
  const { directory, file } = await treeFile(context);
  assert.equal(checkLmdbFile(file, false), "present");
  assert.equal(checkLmdbFile(file, true), "present");
  assert.equal(checkLmdbFile(join(directory, "other.mdb"), false), "missing");
});

test("checkLmdbFile() reports either damaged meta page as CORRUPTION", async (context) => {
  const { directory, file } = await treeFile(context);
  const sound = await readFile(file);
  for (const at of [24, 28, 48, 4096 + 24, 4096 + 28]) {
    const bytes = Buffer.from(sound);
    bytes[at] = 0x7f;
    await writeFile(file, bytes);
    const isNamed = (error: unknown): boolean => {
      return isCronosError(error, "CORRUPTION") && error.message.includes(file);
    };
    assert.throws(() => checkLmdbFile(file, true), isNamed);
    assert.throws(() => openLmdbTree(directory), isNamed);
  }
});

test("checkLmdbFile() removes a file that was never finished", async (context) => {
  const { directory, file } = await treeFile(context);
  for (const size of [0, 100, 8192]) {
    await writeFile(file, Buffer.alloc(size));
    const tree = openLmdbTree(directory);
    assert.equal(tree.stats().rows, 0);
    await tree.close();
  }
});

test("a truncated file is either rejected or has all of its rows", async (context) => {
  const { directory, file } = await treeFile(context);
  const sound = await readFile(file);
  const rowsBefore = await readRows(directory);
  let refused = 0;
  for (let size = 2 * pageBytes; size < sound.length; size += pageBytes / 2) {
    await writeFile(file, sound.subarray(0, size));
    if (!isRefused(file, size, sound.length)) {
      assert.deepEqual(await readRows(directory), rowsBefore, `cut to ${size} bytes`);
      continue;
    }
    refused++;
    assert.throws(() => openLmdbTree(directory), { code: "CORRUPTION" });
    assert.equal((await stat(file)).size, size, "What is refused stays as it is");
  }
  assert.ok(refused > 50, `${refused} cuts were refused`);
});

test("pages that LMDB counts but never wrote are not reported as damage", async (context) => {
  const { directory, file } = await treeFile(context);
  const rowsBefore = await readRows(directory);
  const bytes = await readFile(file);
  for (const meta of [0, pageBytes]) {
    bytes.writeBigUInt64LE(bytes.readBigUInt64LE(meta + 144) + 3n, meta + 144);
  }
  await writeFile(file, bytes);
  assert.equal(checkLmdbFile(file, true), "present");
  assert.equal((await stat(file)).size, bytes.length);
  assert.deepEqual(await readRows(directory), rowsBefore);
  assert.ok((await stat(file)).size > bytes.length);
});

const pageBytes = 4096;

/**
 * Returns whether the file is rejected, and checks that read and write mode give the same message.
 */
function isRefused(file: string, size: number, whole: number): boolean {
  const errors = [true, false].map((readOnly) => {
    try {
      checkLmdbFile(file, readOnly);
      return "";
    } catch (error) {
      return toCronosError(error).message;
    }
  });
  const [first = "", second] = errors;
  assert.equal(first, second);
  if (first === "") return false;
  assert.ok(first.includes(`${file}: it has ${size} bytes of ${whole}. Copy the whole`), first);
  return true;
}

async function readRows(directory: string): Promise<string[]> {
  const tree = openLmdbTree(directory);
  const rows = Array.from(tree.range("", undefined), ([key, value]) => {
    return `${key} ${Buffer.from(value).toString("latin1")}`;
  });
  await tree.close();
  return rows;
}
