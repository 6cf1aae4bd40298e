import assert from "node:assert/strict";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { openLmdbEnvironment } from "../../store/lmdb/lmdb-environment.ts";
import { openLmdbTree } from "../../store/lmdb/lmdb-tree.ts";
import { open } from "./open.ts";

/** Writes unreadable data into a row. */
async function damageRow(directory: string, row: Key): Promise<void> {
  const environment = openLmdbEnvironment(`${directory}/store`);
  await environment.rows.batch(() => {
    void environment.rows.put(row, Buffer.from("nothing of what was there"));
  });
  await environment.root.close();
}

test("only a successful start reports that all other data is usable", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "cronosdb-damage-"));
  t.after(() => rm(folder, { recursive: true }));
  const original = join(folder, "original");
  const db = await open(original, { settings: { partitionCount: 1 } });
  await db.events.publish({ topic: "t", id: "a", at: Date.UTC(2090, 0), payload: "p" });
  await db.keys.set("k", "v");
  await db.namespaces.create("shop");
  await db.admin.compact();
  await db.close();
  const tree = openLmdbTree(`${original}/store`);
  const rows = Array.from(tree.range("", undefined), ([row]) => row);
  await tree.close();
  const outcomes = new Set<string>();
  for (const row of rows) {
    const directory = join(folder, "copy");
    await cp(original, directory, { recursive: true });
    await damageRow(directory, row);
    const warnings: string[] = [];
    const database = await open(directory, { warn: (message) => warnings.push(message) }).catch(
      (error: unknown) => {
        const { message } = toCronosError(error);
        assert.ok(warnings[0]?.startsWith(`${message}. \`cronosdb repair\` restores`), warnings[0]);
      },
    );
    const isTold = warnings.some((each) => each.includes("All other data is usable"));
    assert.equal(isTold, database !== undefined && warnings.length > 0, warnings.join("\n"));
    outcomes.add(`${database === undefined ? "failed" : "started"}, ${warnings.length} warnings`);
    await database?.close();
    await rm(directory, { recursive: true });
  }
  const expected = ["failed, 1 warnings", "started, 0 warnings", "started, 1 warnings"];
  assert.deepEqual([...outcomes].toSorted(), expected);
});
