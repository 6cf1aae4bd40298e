import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { explainDirectoryErrors } from "./data-directory.ts";
import { open } from "../open/open.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-directory-"));
after(() => rmSync(folder, { recursive: true }));
writeFileSync(join(folder, "file"), "");
symlinkSync("circle", join(folder, "circle"));

const cases = [
  ["file", "it is a file"],
  ["file/data", "a part of the path is a file"],
  ["n".repeat(300), "the path is too long"],
] as const;

for (const [name, reason] of cases) {
  test(`open() says why it cannot keep data there: ${reason}`, async () => {
    const path = join(folder, name);
    const message = `Cannot keep data in ${path}: ${reason}`;
    await assert.rejects(open(path), { code: "INVALID_ARGUMENT", message });
  });
}

test("explainDirectoryErrors() leaves other errors as they are", async () => {
  const full = Object.assign(new Error("full"), { code: "ENOSPC" });
  await assert.rejects(explainDirectoryErrors("d", Promise.reject(full)), full);
  assert.equal(await explainDirectoryErrors("d", Promise.resolve(1)), 1);
});
