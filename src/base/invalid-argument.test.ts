import assert from "node:assert/strict";
import { test } from "node:test";
import { abbreviateValue, invalidFieldError, describeValidNames } from "./invalid-argument.ts";

test("invalidFieldError() and abbreviateValue() keep long values short", () => {
  assert.equal(invalidFieldError("id", 7, "string").message, "Invalid id 7: expected string");
  assert.equal(
    invalidFieldError("id", undefined, "a value").message,
    "Invalid id: expected a value",
  );
  assert.equal(abbreviateValue("x".repeat(5_000)).length, 201);
  assert.equal(abbreviateValue({ a: [1] }), '{"a":[1]}');
  const deep = JSON.parse("[".repeat(100_000) + "]".repeat(100_000));
  assert.equal(abbreviateValue(deep), `${"[".repeat(200)}…`);
});

test("abbreviateValue() formats every kind of value as a literal", () => {
  const itself: unknown[] = [];
  itself.push(itself);
  const cases: readonly (readonly [unknown, string])[] = [
    ["5", '"5"'],
    [5, "5"],
    [5n, "5n"],
    [Number.NaN, "NaN"],
    [Number.NEGATIVE_INFINITY, "-Infinity"],
    [null, "null"],
    [undefined, "undefined"],
    [() => 1, "(a function)"],
    [Buffer.from("abc"), "(3 bytes)"],
    [itself, `${"[".repeat(200)}…`],
  ];
  for (const [value, text] of cases) assert.equal(abbreviateValue(value), text);
});

test("describeValidNames() lists the valid names and suggests the closest one", () => {
  assert.equal(describeValidNames("EX", ["ex", "px"]), "one of ex, px; did you mean ex?");
  assert.equal(describeValidNames("zzzzz", ["ex", "px"]), "one of ex, px");
  assert.equal(describeValidNames("zzzzz", ["ex"]), "only ex");
  assert.equal(describeValidNames("zzzzz", []), "no such field");
});
