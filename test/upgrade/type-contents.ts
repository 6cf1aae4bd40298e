/**
 * Writes and checks fields whose type differs between shard groups or was set explicitly. The
 * written data must never change; see contents.ts.
 */
import assert from "node:assert/strict";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";

/** Two timestamps, in seconds, that fall into different shard groups. */
const first = 1_767_225_600;
const second = 1_768_435_200;

export async function writeTypes(db: DatabaseWithoutJobs): Promise<void> {
  const home = db.series("home");
  await home.createDatabase();
  const lines = [`m a=1i,b=1i ${first}`, `m a=2.5,b="7" ${second}`];
  await home.write(lines.join("\n"), { precision: "s" });
  await home.query("ALTER MEASUREMENT m FIELD b SET TYPE string");
}

export async function checkTypes(db: DatabaseWithoutJobs): Promise<void> {
  const home = db.series("home");
  const [keys] = await home.query("SHOW FIELD KEYS");
  assert.deepEqual(
    keys?.rows.map((row) => Object.values(row)),
    [
      ["a", "float"],
      ["a", "integer"],
      ["b", "string"],
    ],
  );
  const [points] = await home.query("SELECT a, b FROM m");
  assert.deepEqual(
    points?.rows.map(({ a, b }) => [a, b]),
    [
      [1, "1"],
      [2.5, "7"],
    ],
  );
  const conflict = home.write(`m a=1.5 ${first}`, { precision: "s" });
  await assert.rejects(conflict, /is type float, already exists as type integer dropped=1/);
}

/** Checks the data of series-contents.ts, which predates per-shard-group field types. */
export async function checkOldTypes(db: DatabaseWithoutJobs): Promise<void> {
  const home = db.series("home");
  const before = await home.query("SELECT * FROM cpu");
  await assert.rejects(home.write('cpu v="x" 2', { precision: "s" }), /exists as type float/);
  assert.deepEqual(await home.query("SELECT * FROM cpu"), before);
  await home.write(`cpu v="x" ${second}`, { precision: "s" });
  const [keys] = await home.query("SHOW FIELD KEYS FROM cpu");
  assert.deepEqual(
    keys?.rows.map(({ fieldType }) => fieldType),
    ["float", "string"],
  );
  assert.deepEqual(await home.query("SELECT * FROM cpu"), before);
}
