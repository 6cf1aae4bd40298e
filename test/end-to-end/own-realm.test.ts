/** Tests the library in a separate JavaScript realm. See test/support/own-realm.ts. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const runner = fileURLToPath(new URL("../support/own-realm.js", import.meta.url));

const program = `
import { open } from "cronosdb";
import assert from "node:assert/strict";

assert.equal(Buffer.from("a") instanceof Uint8Array, false);
const db = await open(process.env.DATA_DIR);
const at = Date.now();
await db.events.publishBatch([
  { topic: "t", id: "own", at, payload: Uint8Array.of(1, 2) },
  { topic: "t", id: "buffer", at, payload: Buffer.of(3, 4) },
]);
for (const [id, bytes] of [["own", [1, 2]], ["buffer", [3, 4]]]) {
  assert.deepEqual([...(await db.events.get("t", id)).payload], bytes);
}
await db.keys.set("k", Buffer.from("v"));
assert.equal(Buffer.from(await db.keys.get("k")).toString(), "v");
const points = db.series("m");
await points.createDatabase();
await points.write(Buffer.from("cpu value=1 1\\ncpu value=2 2"));
const [found] = await points.query("SELECT sum(value) FROM cpu");
assert.equal(found.rows[0].sum, 3);
await db.close();
`;

test("a program in a separate realm recovers a killed database and stores bytes", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-realm-"));
  t.after(() => rm(directory, { recursive: true }));
  const { pid } = spawnSync(process.execPath, ["-e", ""]);
  await writeFile(join(directory, "LOCK"), JSON.stringify({ pid, started: "boot 1" }));
  const flags = ["--experimental-vm-modules", "--disable-warning=ExperimentalWarning"];
  const { status, stderr } = spawnSync(process.execPath, [...flags, runner, program], {
    env: { ...process.env, DATA_DIR: directory },
    encoding: "utf8",
  });
  assert.equal(status, 0, stderr);
});
