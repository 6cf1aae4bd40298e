import assert from "node:assert/strict";
import { test } from "node:test";
import { fieldText, tagsText, widenColumnType } from "./point-format.ts";

test("tagsText() is the same for every order of the columns", () => {
  assert.equal(tagsText(Object.entries({ b: "1", c: "", a: "x y" })), ",a=x\\ y,b=1");
});

test("widenColumnType() holds every value of a column", () => {
  assert.equal(widenColumnType("integer", 2.5), "float");
  assert.equal(widenColumnType("float", "error"), "string");
});

test("fieldText() refuses what the server would refuse", () => {
  assert.throws(() => fieldText("v", Infinity, "float"), /v is Infinity/);
  assert.throws(() => fieldText("v", -1, "unsigned"), /type unsigned/);
});
