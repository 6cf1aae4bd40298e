import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { privateDirectory, removeDirectory } from "./real-directories.ts";

test("privateDirectory() uses the first writable parent, or reports the causes and a fix", (t) => {
  const usable = privateDirectory();
  t.after(() => removeDirectory(usable));
  const missing = join(usable, "missing");
  assert.equal(dirname(privateDirectory([missing, usable])), usable);
  assert.throws(() => privateDirectory([missing]), /missing \(ENOENT\): set TMPDIR to a writable/);
});
