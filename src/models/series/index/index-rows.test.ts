import assert from "node:assert/strict";
import { test } from "node:test";
import { cutName, keyPart, readKeyPart } from "./index-rows.ts";

test("readKeyPart reverses keyPart, and reports truncated parts", () => {
  for (const binary of ["", "host", "a\0b", "\0\0", "x".repeat(798)]) {
    const part = keyPart(binary);
    assert.deepEqual(readKeyPart(`..${part}rest`, 2), { bytes: binary, next: 2 + part.length });
    assert.equal(cutName(binary), "");
  }
  for (const binary of ["x".repeat(799), "\0".repeat(500), `${"x".repeat(798)}\0\0`]) {
    const part = keyPart(binary);
    assert.ok(part.length < 850);
    assert.deepEqual(readKeyPart(`..${part}rest`, 2), { bytes: undefined, next: 2 + part.length });
    assert.equal(cutName(binary), binary);
  }
});
