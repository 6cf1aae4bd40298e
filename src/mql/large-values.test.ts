import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { encodeDocument } from "../bson/write.ts";
import {
  encodeDocumentIfSmall,
  encodeDocumentInSteps,
  decodeDocumentInSteps,
} from "./large-values.ts";
import type { Pausable } from "./steps.ts";

function run<T>(steps: Pausable<T>): { readonly value: T; readonly pauses: number } {
  for (let pauses = 0; ; pauses++) {
    const { done, value } = steps.next();
    if (done === true) return { value, pauses };
  }
}

test("a large document is encoded and decoded with pauses", () => {
  const rows = Array.from({ length: 30_000 }, (_, at) => ({ at, text: "x" }));
  const document = documentOf({ first: 1, inner: { rows, empty: [] }, last: [rows] });
  assert.equal(encodeDocumentIfSmall(document), undefined);
  const encoded = run(encodeDocumentInSteps(document));
  assert.ok(encoded.value.equals(encodeDocument(document)));
  const decoded = run(decodeDocumentInSteps(encoded.value));
  assert.ok(encodeDocument(decoded.value).equals(encoded.value));
  assert.ok(Math.min(encoded.pauses, decoded.pauses) > 10);
});
