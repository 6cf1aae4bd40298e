/**
 * The database must keep working under fake timers, whether they are installed before or after it.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const program = `
import { mock } from "node:test";
import assert from "node:assert/strict";

const load = () => import(${JSON.stringify(import.meta.resolve("../../lib/index.js"))});
const fake = () => {
  mock.timers.enable({
    apis: ["setTimeout", "setInterval", "setImmediate", "Date"],
    now: Date.UTC(2040, 0, 1),
  });
  // As Sinon does.
  process.nextTick = Object.assign(() => {}, { clock: { _nextTick: process.nextTick } });
};
if (process.env.ORDER === "fake first") fake();
const { open } = await load();
if (process.env.ORDER !== "fake first") fake();

for (const path of [process.env.DATA_DIR, ":memory:"]) {
  const db = await open(path, { settings: { memtableBytes: 65_536 } });
  for (let i = 0; i < 40; i++) await db.keys.set("k", "x".repeat(9000) + i);
  assert.match(Buffer.from(await db.keys.get("k")).toString(), /x39$/);
  const points = db.series("m");
  await points.createDatabase();
  await points.write("cpu v=1 1\\ncpu v=2 2");
  assert.equal((await points.query("SELECT sum(v) FROM cpu"))[0].rows[0].sum, 3);
  const worked = new Promise((resolve) => {
    db.events.work({ topic: "t" }, (event) => resolve(event.id));
  });
  await db.events.publish({ topic: "t", id: "now", at: 1, payload: "p" });
  assert.equal(await worked, "now");
  await db.close();
}
console.log("done");
`;

for (const order of ["fake first", "fake later"]) {
  test(`a database works in a program with fake timers: ${order}`, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), "cronosdb-fake-"));
    t.after(() => rm(directory, { recursive: true }));
    const flags = ["--disable-warning=ExperimentalWarning", "--input-type=module"];
    const { NODE_TEST_CONTEXT: _, ...environment } = process.env;
    const { stdout, stderr } = spawnSync(process.execPath, [...flags, "--eval", program], {
      env: { ...environment, DATA_DIR: directory, ORDER: order },
      encoding: "utf8",
      timeout: 60_000,
    });
    assert.equal(stdout, "done\n", stderr);
  });
}
