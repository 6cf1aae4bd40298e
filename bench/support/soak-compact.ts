/** Deletes nine in ten documents and keys, compacts, and compares the sizes with a fresh database. */
import { statSync } from "node:fs";
import { join } from "node:path";
import type { Engine } from "../../src/engine/engine.ts";
import { open } from "../../src/index.ts";
import type { Database } from "../../src/index.ts";
import { runCommand } from "../../test/support/server-process.ts";
import { withDirectory } from "./cronosdb.ts";
import type { Measurements } from "./figures.ts";

const PAGE = 1_000;
const text = "x".repeat(200);
const isKept = (n: number): boolean => n % 10 === 0;

async function inPages(count: number, run: (page: number[]) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += PAGE)
    await run(Array.from({ length: PAGE }, (_, n) => from + n));
}

function write(db: Database, page: readonly number[]): Promise<unknown> {
  const inserted = db.bucket("orders").insertMany(page.map((_id) => ({ _id, text })));
  return Promise.all([inserted, ...page.map((n) => db.keys.set(`key:${n}`, text))]);
}

function sizesAfter(
  fill: (db: Database) => Promise<void>,
): Promise<{ file: number; backup: number }> {
  return withDirectory(async (folder) => {
    const [directory, backup] = [join(folder, "data"), join(folder, "all.backup")];
    const db = await open(directory);
    await fill(db).finally(() => db.close());
    const { code, stderr } = await runCommand(["backup", directory, backup]);
    if (code !== 0) throw new Error(stderr);
    return {
      file: statSync(join(directory, "store/base.mdb")).size,
      backup: statSync(backup).size,
    };
  });
}

export async function soakCompact({ scale }: { readonly scale: number }): Promise<Measurements> {
  const count = 300_000 * scale;
  let compaction = { beforeMb: 0, compactMs: 0 };
  const compacted = await sizesAfter(async (db) => {
    await inPages(count, (page) => write(db, page));
    // This also puts all rows into the file, as time would.
    await db.compact();
    await inPages(count, async (page) => {
      const gone = page.filter((n) => !isKept(n));
      await db.bucket("orders").deleteMany({ _id: { $in: gone } });
      await db.keys.delete(...gone.map((n) => `key:${n}`));
    });
    const start = performance.now();
    const { bytesBefore } = await db.compact();
    compaction = { beforeMb: bytesBefore / 1e6, compactMs: performance.now() - start };
  });
  const fresh = await sizesAfter(async (db) => {
    await inPages(count, (page) => write(db, page.filter(isKept)));
    // Otherwise the rows would be only in the log.
    await (db as Database & Pick<Engine, "flush">).flush();
  });
  return {
    ...compaction,
    afterMb: compacted.file / 1e6,
    fileOverFresh: compacted.file / fresh.file,
    backupOverFresh: compacted.backup / fresh.backup,
  };
}
