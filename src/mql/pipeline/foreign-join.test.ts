import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { compileFilterNode } from "../filter/compile-filter.ts";
import { toEncodedDocument, topLevelValue } from "../mql-document.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import type { Pausable } from "../steps.ts";
import { findJoinMatchesForBatch } from "./foreign-join.ts";
import { buildJoinFilter, joinKeysAtPath } from "./join-values.ts";
import { filterDocuments } from "./stages/match.ts";

const documents =
  parseExtendedJson(`[{"_id":0,"a":1},{"_id":1,"a":[1,{"b":1}]},{"_id":2},{"_id":3,"a":null},
  {"_id":4,"a":"x"},{"_id":5,"a":{"b":1}},{"_id":6,"a":[[1,2]]},{"_id":7,"a":[]},
  {"_id":8,"a":[{"b":2},{"b":1}]},
  {"_id":9,"a":{"$numberLong":"1"}},{"_id":10,"a":{"0":1}}]`) as readonly BsonDocument[];

function resultOf<T>(work: Pausable<T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}

test("findJoinMatchesForBatch() finds the same matches as one query per document", () => {
  const find = (filter: Parameters<typeof compileFilterNode>[0]) => {
    return filterDocuments(documents, compileFilterNode(filter, testContext));
  };
  for (const local of [["a"], ["a", "b"]]) {
    for (const foreign of [["a"], ["a", "b"], ["a", "0"]]) {
      const rule = { local, foreign, context: testContext };
      const search = { find, bytesMax: 100_000 };
      const all = resultOf(findJoinMatchesForBatch(documents, rule, search)) ?? [];
      documents.forEach((document, at) => {
        const filter = compileFilterNode(
          buildJoinFilter(foreign.join("."), joinKeysAtPath(document, local)),
          testContext,
        );
        const wanted = documents.filter((each) => filter.matches(toEncodedDocument(each)));
        const ids = (found: readonly unknown[] = []) => {
          return found.map((each) => topLevelValue(each as BsonDocument, "_id"));
        };
        assert.deepEqual(ids(all[at]), ids(wanted), `${local} ${foreign} of ${at}`);
      });
    }
  }
});

test("findJoinMatchesForBatch() gives up when the matches exceed the size limit", () => {
  const rule = { local: ["a"], foreign: ["a"], context: testContext };
  assert.equal(
    resultOf(findJoinMatchesForBatch(documents, rule, { find: () => documents, bytesMax: 10 })),
    undefined,
  );
});

test("findJoinMatchesForBatch() splits very many values into several queries, and finds each document once", () => {
  const values = Array.from({ length: 40_000 }, (_, at) => (at % 20_000 === 0 ? 1 : at));
  const others = parseExtendedJson(`[{"a":1},{"a":[2,39999]},{"a":30001},{"a":-1},{"a":"x"},{}]`);
  let queries = 0;
  const find = (filter: Parameters<typeof compileFilterNode>[0]) => {
    queries++;
    return filterDocuments(
      others as readonly BsonDocument[],
      compileFilterNode(filter, testContext),
    );
  };
  const rule = { local: ["a"], foreign: ["a"], context: testContext };
  const local = [new Map([["a", [...values, null]]])];
  const [found = []] =
    resultOf(findJoinMatchesForBatch(local, rule, { find, bytesMax: 100_000 })) ?? [];
  assert.deepEqual(
    found.map((each) => topLevelValue(each, "a")),
    [1, [2, 39_999], 30_001, undefined],
  );
  assert.equal(queries, 3);
});
