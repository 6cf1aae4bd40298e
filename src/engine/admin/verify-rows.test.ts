import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { mkdtemp, open as openFile, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "../open/open.ts";
import type { Engine } from "../engine.ts";

for (const damaged of ["a key", "points"]) {
  test(`readAllRows() finds damage to ${damaged} among many rows`, async (t) => {
    const dataDir = await mkdtemp(join(tmpdir(), "cronosdb-rows-"));
    t.after(() => rm(dataDir, { recursive: true }));
    const db = (await open(dataDir, { warn() {} })) as unknown as Engine;
    await db.transact((tx) => {
      for (let n = 0; n < 2000; n++) tx.keys().set(`k${n}`, n === 999 ? "A".repeat(200) : "v");
    });
    await db.series("d").createDatabase();
    const points = Array.from({ length: 20_000 }, (_, n) => `m v=${Math.sin(n)} ${n}`);
    await db.series("d").write(points.join("\n"));
    await db.admin.compact();
    // Pages of run files that have already been read would come from a cache.
    if (damaged === "a key") {
      let slices = 0;
      assert.equal(await db.admin.readAllRows(() => ++slices < 3), false);
      assert.equal(await db.admin.readAllRows(() => true), true);
    }
    const runs = (await readdir(`${dataDir}/store/runs`)).map((name) => `runs/${name}`);
    const size = (name: string): number => statSync(`${dataDir}/store/${name}`).size;
    const [name] = damaged === "points" ? runs.sort((a, b) => size(b) - size(a)) : ["base.mdb"];
    const bytes = await readFile(`${dataDir}/store/${name}`);
    const at = damaged === "points" ? bytes.length >> 1 : bytes.indexOf("A".repeat(200)) + 50;
    const file = await openFile(`${dataDir}/store/${name}`, "r+");
    await file.write(Buffer.of((bytes[at] ?? 0) ^ 1), 0, 1, at).finally(() => file.close());
    const reading = db.admin.readAllRows(() => true).finally(() => db.close());
    await assert.rejects(reading, { code: "CORRUPTION" });
  });
}
