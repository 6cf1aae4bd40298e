import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseExtendedDocument, printExtendedJson } from "../../../src/bson/extended-json.ts";
import { indentJson } from "../../text/json-text.ts";
import { simplifyExtendedJson } from "./document-text.ts";
import { updateFromEdit } from "./document-update.ts";

const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.integer().map((n) => ({ $numberInt: `${n}` })),
    fc.oneof(fc.integer(), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)).map((n) => ({
      $numberLong: `${n}`,
    })),
    fc.oneof(fc.double(), fc.maxSafeInteger()).map((n) => ({
      $numberDouble: Object.is(n, -0) ? "-0.0" : `${n}`,
    })),
    fc.integer().map((n) => ({ $numberDecimal: `${n}.10` })),
    fc.integer({ min: -1e14, max: 1e15 }).map((ms) => ({ $date: { $numberLong: `${ms}` } })),
    fc.oneof(fc.string(), fc.constant('{"$numberInt":"5"}')),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom("a", "b", "a.b", ""), tie("value")),
  ),
}));

const canonical = (text: string): string =>
  printExtendedJson(parseExtendedDocument(text), { isCanonical: true });

test("simplifyExtendedJson() preserves every type, and saving it unedited changes nothing", () => {
  fc.assert(
    fc.property(value, (v) => {
      const stored = canonical(JSON.stringify({ _id: 1, v }));
      const text = simplifyExtendedJson(stored);
      assert.equal(canonical(indentJson(text)), stored);
      assert.equal(updateFromEdit(text, indentJson(text)), undefined);
    }),
  );
});

test("updateFromEdit() produces valid JSON for any edit", () => {
  fc.assert(
    fc.property(value, value, (...both) => {
      const [old = "", edited = ""] = both.map((v) =>
        simplifyExtendedJson(canonical(JSON.stringify({ _id: 1, v }))),
      );
      const { update = "{}", conditions = [] } = updateFromEdit(old, indentJson(edited)) ?? {};
      for (const json of [update, ...conditions.map(([, each]) => each)])
        assert.doesNotThrow(() => parseExtendedDocument(json));
    }),
  );
});
