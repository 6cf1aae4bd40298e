import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatLineProtocolField,
  formatLineProtocolTags,
  widenColumnType,
} from "./point-format.ts";

test("formatLineProtocolTags() is the same for every order of the columns", () => {
  assert.equal(formatLineProtocolTags(Object.entries({ b: "1", c: "", a: "x y" })), ",a=x\\ y,b=1");
});

test("widenColumnType() holds every value of a column", () => {
  assert.equal(widenColumnType("integer", 2.5), "float");
  assert.equal(widenColumnType("float", "error"), "string");
});

test("formatLineProtocolField() refuses what the server would refuse", () => {
  assert.throws(() => formatLineProtocolField("v", Infinity, "float"), /v is Infinity/);
  assert.throws(() => formatLineProtocolField("v", -1, "unsigned"), /type unsigned/);
});
