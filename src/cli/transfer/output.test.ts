import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { withOutputFileWriter } from "./output.ts";

test("withOutputFileWriter() either writes the whole file or keeps the previous one", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-output-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "a");
  const part = "x".repeat(100_000);
  const write = async (isBroken: boolean): Promise<void> => {
    await withOutputFileWriter(file, async (text) => {
      for (let at = 0; at < 3; at++) await text(part);
      if (isBroken) throw new CronosError("UNAVAILABLE", "lost");
    });
  };
  await write(false);
  await assert.rejects(write(true), /lost/);
  assert.equal(readFileSync(file, "utf8"), part.repeat(3));
  assert.deepEqual(readdirSync(folder), ["a"]);
  const nowhere = withOutputFileWriter(join(folder, "b/c"), async () => {});
  await assert.rejects(nowhere, /Cannot write .*c: ENOENT/);
});
