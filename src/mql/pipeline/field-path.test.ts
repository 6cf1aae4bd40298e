import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { toDecodedDocument } from "../mql-document.ts";
import {
  parseFieldPath,
  valueAtPath,
  withDocumentArrayAtPath,
  withValueAtPath,
} from "./field-path.ts";

test("parseFieldPath() rejects invalid field names", () => {
  const cases = [
    ["", 40352],
    ["a.", 40353],
    ["a..b", 15998],
    ["$a", 16410],
    ["a.$b", 16410],
    ["a\0", 16411],
    ["a.".repeat(200) + "a", 15],
  ] as const;
  for (const [path, code] of cases) {
    assert.throws(
      () => parseFieldPath(path),
      (error) => mongoCodeOf(error) === code,
      path,
    );
  }
  assert.deepEqual(parseFieldPath("a.0.b"), ["a", "0", "b"]);
});

test("paths are read and set the same way in encoded and decoded documents", () => {
  const document = parseExtendedDocument(`{"a":{"b":1,"c":2},"d":[{"b":3}],"e":5}`);
  const cases = [
    ["a.b", "1", `{"a":{"b":9,"c":2},"d":[{"b":3}],"e":5}`, `{"a":{"c":2},"d":[{"b":3}],"e":5}`],
    ["d.b", "", `{"a":{"b":1,"c":2},"d":{"b":9},"e":5}`, `{"a":{"b":1,"c":2},"d":[{"b":3}],"e":5}`],
    ["e", "5", `{"a":{"b":1,"c":2},"d":[{"b":3}],"e":9}`, `{"a":{"b":1,"c":2},"d":[{"b":3}]}`],
    [
      "f.g",
      "",
      `{"a":{"b":1,"c":2},"d":[{"b":3}],"e":5,"f":{"g":9}}`,
      printExtendedValue(document),
    ],
  ] as const;
  for (const [text, value, set, removed] of cases) {
    const path = parseFieldPath(text);
    for (const form of [document, encodeDocument(document)]) {
      const found = valueAtPath(form, path);
      assert.equal(found === undefined ? "" : printExtendedValue(found), value, text);
      assert.equal(printExtendedValue(toDecodedDocument(withValueAtPath(form, path, 9))), set);
      assert.equal(
        printExtendedValue(toDecodedDocument(withValueAtPath(form, path, undefined))),
        removed,
      );
    }
  }
});

test("withDocumentArrayAtPath() embeds both encoded and decoded documents", () => {
  const a = parseExtendedDocument(`{"x":1}`);
  const b = parseExtendedDocument(`{"y":[2]}`);
  const document = parseExtendedDocument(`{"a":1,"b":2}`);
  for (const form of [document, encodeDocument(document)]) {
    const results = ["a", "c", "c.d"].map((path) => {
      return printExtendedValue(
        toDecodedDocument(
          withDocumentArrayAtPath(form, parseFieldPath(path), [encodeDocument(a), b]),
        ),
      );
    });
    const array = `[{"x":1},{"y":[2]}]`;
    assert.deepEqual(results, [
      `{"a":${array},"b":2}`,
      `{"a":1,"b":2,"c":${array}}`,
      `{"a":1,"b":2,"c":{"d":${array}}}`,
    ]);
  }
});
