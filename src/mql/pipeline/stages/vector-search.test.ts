import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { compilePipeline } from "../compile-pipeline.ts";

const valid = { index: "v", path: "e", queryVector: [1, 2], limit: 3 };

function compile(changes: Record<string, unknown>) {
  return compilePipeline([documentOf({ $vectorSearch: { ...valid, ...changes } })], { now: 0 });
}

test("$vectorSearch names the option that is wrong", () => {
  const cases: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ index: "" }, /'index' is "": expected a string/],
    [{ queryVector: ["x"] }, /'queryVector'.*expected an array of numbers/],
    [{ limit: 0 }, /'limit' is 0: expected an integer from 1 to 10000/],
    [{ numCandidates: 2 }, /'numCandidates' is 2: expected an integer from 3/],
    [{ exact: 1 }, /'exact' is 1/],
    [{ filter: 5 }, /'filter' is 5/],
    [{ k: 5 }, /'\$vectorSearch.k' is an unknown field/],
  ];
  for (const [changes, message] of cases) assert.throws(() => compile(changes), message);
});

test("$vectorSearch accepts or cleanly rejects any value of any option", () => {
  const names = fc.constantFrom(...Object.keys(valid), "numCandidates", "exact", "filter");
  const values = fc.jsonValue({ maxDepth: 2 }).map((each) => JSON.parse(JSON.stringify(each)));
  fc.assert(
    fc.property(names, values, (name, value) => {
      try {
        return compile({ [name]: value }).start.kind === "vectors";
      } catch (error) {
        return isCronosError(error, "INVALID_ARGUMENT");
      }
    }),
  );
});
