import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "../../src/index.ts";
import { until } from "../support/until.ts";

test("a database whose directory was deleted rejects writes, and can be read and closed", async () => {
  const data = mkdtempSync(join(tmpdir(), "cronosdb-deleted-"));
  const db = await open(data, { warn: () => {} });
  await db.keys.set("kept", "1");
  rmSync(data, { recursive: true, maxRetries: 3 });
  const message = await until(() => db.keys.set("k", "v").then(() => "", String));
  assert.match(message, /The log file .* was deleted/);
  await assert.rejects(db.keys.set("k", "v"), { code: "READ_ONLY" });
  assert.equal(String(await db.keys.get("kept")), "1");
  await db.close();
});
