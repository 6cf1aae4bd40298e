import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { isBytes, isError, systemErrorCode } from "./any-realm.ts";

test("isError() recognizes errors from any realm, and nothing else", () => {
  class OwnError extends Error {}
  const errors = [new Error("a"), new OwnError("b"), new DOMException("c", "AbortError")];
  const foreign = ["new Error('a')", "new RangeError('a')", "new (class E extends Error {})"];
  for (const source of foreign) errors.push(runInNewContext(source) as Error);
  for (const each of errors) assert.equal(isError(each), true, each.name);
  for (const each of [undefined, null, "Error", 1, {}, { message: "a" }, () => {}]) {
    assert.equal(isError(each), false);
  }
});

test("isBytes() recognizes byte arrays from any realm, and no other arrays", () => {
  const foreign = ["new Uint8Array(2)", "new (class B extends Uint8Array {})(2)"];
  const own = [new Uint8Array(2), Buffer.from("a")];
  for (const each of [...own, ...foreign.map((source) => runInNewContext(source))]) {
    assert.equal(isBytes(each), true);
  }
  const others = ["new Int8Array(2)", "new DataView(new ArrayBuffer(2))", "[1, 2]", "'ab'"];
  for (const each of [...others.map((source) => runInNewContext(source)), undefined, null]) {
    assert.equal(isBytes(each), false);
  }
});

test("systemErrorCode() returns the code of a system error from any realm", () => {
  const foreign: unknown = runInNewContext("Object.assign(new Error('a'), { code: 'ENOENT' })");
  assert.equal(systemErrorCode(foreign), "ENOENT");
  for (const each of [new Error("a"), Object.assign(new Error("a"), { code: 5 }), { code: "A" }]) {
    assert.equal(systemErrorCode(each), undefined);
  }
});
