import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, toPlain } from "../../../test/support/documents-fixture.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { checkTextIndex, normalizeIndexDefinition } from "./text-definition.ts";

test("normalizeIndexDefinition() moves the fields of a text index into its weights", () => {
  const others = documentOf({ weights: { title: 10, more: 2.5 }, default_language: "none" });
  const { key, others: options } = normalizeIndexDefinition({
    key: documentOf({ a: 1, title: "text", body: "text" }),
    others,
  });
  assert.deepEqual(toPlain(key), { a: 1, _fts: "text", _ftsx: 1 });
  assert.deepEqual(toPlain(options), {
    weights: { body: 1, more: 2, title: 10 },
    default_language: "none",
    language_override: "language",
    textIndexVersion: 3,
  });
  assert.deepEqual(normalizeIndexDefinition({ key, others: options }), { key, others: options });
});

const refused: readonly (readonly [key: object, options: object, code: number])[] = [
  [{ a: "text" }, { default_language: "klingon" }, 67],
  [{ a: "text" }, { default_language: 5 }, 14],
  [{ a: "text" }, { language_override: "$a" }, 67],
  [{ a: "text" }, { weights: { a: 0 } }, 67],
  [{ a: "text" }, { weights: { a: "x" } }, 67],
  [{ a: "text" }, { weights: { $a: 1 } }, 67],
  [{ a: "text" }, { weights: 5 }, 14],
  [{ a: "text" }, { textIndexVersion: 9 }, 67],
  [{ a: "text", b: 1, c: "text" }, {}, 67],
  [{ _fts: "text", _ftsx: 1 }, {}, 67],
];

test("checkTextIndex() rejects the options that MongoDB rejects", () => {
  for (const [key, options, code] of refused) {
    const check = () => {
      checkTextIndex({ key: documentOf({ ...key }), others: documentOf({ ...options }) });
    };
    assert.throws(check, (error) => mongoCodeOf(error) === code, JSON.stringify([key, options]));
  }
});
