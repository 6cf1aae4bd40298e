/** Tests the helpers for keywords and operators. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isContextualKeyword, keywordOf, precedenceOf, tokenDisplayText } from "./token.ts";
import type { Token } from "./token.ts";

const name: Token = { kind: "IDENT", text: "Having", at: 0, isQuoted: false };

test("keywordOf() recognizes keywords in any letter case", () => {
  assert.equal(keywordOf("sElEcT"), "SELECT");
  assert.equal(keywordOf("selects"), undefined);
});

test("isContextualKeyword() matches only unquoted names", () => {
  assert.ok(isContextualKeyword(name, "having"));
  assert.ok(!isContextualKeyword({ ...name, isQuoted: true }, "having"));
  assert.ok(!isContextualKeyword({ ...name, kind: "STRING" }, "having"));
});

test("tokenDisplayText() returns the token's text, or its kind if it has none", () => {
  assert.equal(tokenDisplayText(name), "Having");
  assert.equal(tokenDisplayText({ ...name, kind: "EOF", text: "" }), "EOF");
  assert.equal(tokenDisplayText({ ...name, kind: "BADREGEX", text: "" }), "");
});

test("precedenceOf() orders OR, AND, comparisons, sums and products", () => {
  const order = (["OR", "AND", "=~", "-", "%"] as const).map(precedenceOf);
  assert.deepEqual(order, [1, 2, 3, 4, 5]);
  assert.equal(precedenceOf("("), 0);
});
