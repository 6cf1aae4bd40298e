import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { createPrivateTempDirectory, removeDirectory } from "./real-directories.ts";

test("createPrivateTempDirectory() uses the first writable parent, or reports the causes and a fix", (t) => {
  const usable = createPrivateTempDirectory();
  t.after(() => removeDirectory(usable));
  const missing = join(usable, "missing");
  assert.equal(dirname(createPrivateTempDirectory([missing, usable])), usable);
  assert.throws(
    () => createPrivateTempDirectory([missing]),
    /missing \(ENOENT\): set TMPDIR to a writable/,
  );
});
