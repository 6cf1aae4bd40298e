/** Deleting points must free their disk space. */
import assert from "node:assert/strict";
import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseQuery } from "../../src/influxql/parse.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { open } from "../../src/engine/open/open.ts";
import { until } from "../support/until.ts";

/** Returns the total size of the run files, which hold the blocks. */
async function blockBytes(directory: string): Promise<number> {
  const runs = join(directory, "store", "runs");
  let bytes = 0;
  for (const entry of await readdir(runs, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    // A merge may have replaced the file since it was listed.
    bytes += await stat(join(entry.parentPath, entry.name)).then(
      ({ size }) => size,
      () => 0,
    );
  }
  return bytes;
}

async function run(database: Engine, text: string): Promise<void> {
  const place = { database: "db", policy: "", isReadOnly: false, chunkRows: 1000 };
  const request = { statements: parseQuery(text), text, ...place };
  for await (const event of database.queries.run(request)) {
    if (event.kind === "end") assert.equal(event.error, undefined);
  }
}

/** Writes 20,000 random points, one per second from 1970 on, and seals them into blocks. */
async function fill(database: Engine): Promise<void> {
  const random = new SeededRandom(1);
  const lines = Array.from({ length: 20_000 }, (_, i) => {
    return `m,host=${i % 10} v=${random.next()} ${Math.floor(i / 10)}`;
  });
  await database.series("db").write(lines.join("\n"), { precision: "s" });
  await settle(database);
}

async function settle(database: Engine): Promise<void> {
  const { storage } = database.seriesModels;
  await storage.seal();
  await storage.merge();
  await database.admin.compact();
}

test("deleting half of the points frees at least 45 % of the bytes of blocks", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-space-"));
  t.after(() => rm(directory, { recursive: true }));
  const database = await open(directory);
  t.after(() => database.close());
  await run(database, "CREATE DATABASE db");
  await fill(database);
  const before = await blockBytes(directory);
  assert.ok(before > 100_000, `${before} bytes`);
  await run(database, "DELETE FROM m WHERE time < 1000s");
  // Files are merged in the background.
  const explain = async () => `${before} bytes, then ${await blockBytes(directory)}`;
  await until(async () => (await blockBytes(directory)) <= before * 0.55, { explain });
});
