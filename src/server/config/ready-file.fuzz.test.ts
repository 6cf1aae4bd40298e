import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { writePemFiles } from "../../../test/support/certificates.ts";
import { readReadyFileHttpAddress } from "./ready-file.ts";

test("readReadyFileHttpAddress() reads a whole ready line, and ignores other content", (t) => {
  const { file } = writePemFiles(t, { file: "" });
  const read = (text: string) => (writeFileSync(file, text), readReadyFileHttpAddress(file));
  const property = fc.property(fc.nat(65_535), fc.nat(), fc.json(), (port, cut, other) => {
    const line = JSON.stringify({ ready: true, http: `[::]:${port}` });
    assert.deepEqual(read(line), { host: "::", port });
    assert.equal(read(line.slice(0, cut % line.length)), undefined);
    if (!other.includes('"http"')) assert.equal(read(other), undefined);
  });
  fc.assert(property);
});
