import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { makeCollation } from "../make-collation.ts";
import { compileFilter } from "./compile-filter.ts";

const collation = makeCollation(
  new Map<string, string | number>([
    ["locale", "en"],
    ["strength", 2],
  ]),
);

/** Returns the indexes of the documents that the filter matches. */
function found(filter: string, documents: readonly string[], isCollated = false): string {
  const context = { now: 0, random: () => 0.5, collation: isCollated ? collation : undefined };
  const { matches } = compileFilter(parseExtendedDocument(filter), context);
  const places = documents.flatMap((text, at) => {
    return matches(encodeDocument(parseExtendedDocument(text))) ? [at] : [];
  });
  return places.join(" ");
}

interface Group {
  readonly documents: readonly string[];
  readonly cases: Readonly<Record<string, string>>;
}

const groups: Readonly<Record<string, Group>> = {
  "null and missing fields": {
    documents: [
      "{}",
      '{"a":null}',
      '{"a":[]}',
      '{"a":[1,null]}',
      '{"a":{}}',
      '{"a":[{"b":1},{}]}',
      '{"a":[1]}',
    ],
    cases: {
      '{"a": null}': "0 1 3",
      '{"a": {"$ne": null}}': "2 4 5 6",
      '{"a": {"$exists": true}}': "1 2 3 4 5 6",
      '{"a": {"$exists": 0}}': "0",
      '{"a": {"$type": "null"}}': "1 3",
      '{"a.b": null}': "0 1 4 5",
      '{"a.b": {"$exists": false}}': "0 1 2 3 4 6",
      '{"a": {"$in": [null]}}': "0 1 3",
      '{"a": {"$gte": null}}': "0 1 3",
    },
  },
  numbers: {
    documents: [
      '{"a":10}',
      '{"a":{"$numberLong":"10"}}',
      '{"a":{"$numberDecimal":"10.00"}}',
      '{"a":{"$numberLong":"9007199254740993"}}',
      '{"a":9007199254740992.0}',
      '{"a":{"$numberDouble":"NaN"}}',
      '{"a":"10"}',
      '{"a":{"$numberDecimal":"0.1"}}',
      '{"a":0.1}',
    ],
    cases: {
      '{"a": 10}': "0 1 2",
      '{"a": {"$gt": 9007199254740992.0}}': "3",
      '{"a": {"$lt": 10}}': "7 8",
      '{"a": {"$lte": {"$numberDouble": "NaN"}}}': "5",
      '{"a": {"$in": [{"$numberDouble": "NaN"}, {"$numberDecimal": "10"}]}}': "0 1 2 5",
      '{"a": {"$numberDecimal": "0.1"}}': "7",
      '{"a": {"$mod": [4, 2]}}': "0 1 2",
      '{"a": {"$type": "number"}}': "0 1 2 3 4 5 7 8",
      '{"a": {"$type": [2, "decimal"]}}': "2 6 7",
      '{"a": {"$bitsAllSet": 10}}': "0 1 2",
      '{"a": {"$bitsAnyClear": [1, 2]}}': "0 1 2 3 4",
    },
  },
  arrays: {
    documents: [
      '{"a":[1,5]}',
      '{"a":[[5]]}',
      '{"a":[1,2]}',
      '{"a":[[1,2],9]}',
      '{"a":5}',
      '{"a":[{"b":1,"c":2},{"b":3,"c":4}]}',
      '{"a":{"0":1}}',
    ],
    cases: {
      '{"a": 5}': "0 4",
      '{"a": [1, 2]}': "2 3",
      '{"a": {"$gt": 1, "$lt": 5}}': "0 2",
      '{"a": {"$gt": 2, "$lt": 4}}': "0",
      '{"a": {"$elemMatch": {"$gt": 2, "$lt": 9}}}': "0",
      '{"a.0": 1}': "0 2 6",
      '{"a.1": {"$exists": true}}': "0 2 3 5",
      '{"a": {"$size": 1}}': "1",
      '{"a": {"$all": [1, 5]}}': "0",
      '{"a": {"$all": [[1, 2]]}}': "2 3",
      '{"a": {"$all": []}}': "",
      '{"a.b": 1, "a.c": 4}': "5",
      '{"a": {"$elemMatch": {"b": 1, "c": 4}}}': "",
      '{"a": {"$all": [{"$elemMatch": {"b": 1}}, {"$elemMatch": {"c": 4}}]}}': "5",
      '{"a": {"$elemMatch": {"$or": [{"b": 3}, {"b": 7}]}}}': "5",
      '{"a": {"$not": {"$gt": 1}}}': "1 5 6",
      '{"a": {"$lt": [1, 3]}}': "2 3",
      '{"$nor": [{"a": 5}, {"a.b": 1}]}': "1 2 3 6",
    },
  },
  "strings and regular expressions": {
    documents: [
      '{"a":"Anna"}',
      '{"a":"anna\\n"}',
      '{"a":["x","bob"]}',
      '{"a":{"$regularExpression":{"pattern":"^a","options":"i"}}}',
      '{"a":"a.c"}',
    ],
    cases: {
      '{"a": {"$regularExpression": {"pattern": "^a", "options": "i"}}}': "0 1 3 4",
      '{"a": {"$regex": "a$"}}': "0 1",
      '{"a": {"$regex": "^AN+A", "$options": "i"}}': "0 1",
      '{"a": {"$in": [{"$regularExpression": {"pattern": "b$", "options": ""}}, "a.c"]}}': "2 4",
      '{"a": {"$not": {"$regex": "n"}}}': "2 3 4",
      '{"a": {"$regex": "a\\\\.c"}}': "4",
      '{"a": {"$regex": " a . # dot \\n c ", "$options": "x"}}': "4",
      '{"a": {"$eq": {"$regularExpression": {"pattern": "^a", "options": "i"}}}}': "3",
      '{"a": {"$gt": "Anna"}}': "1 2 4",
    },
  },
  "operators on documents": {
    documents: ['{"a":1,"b":2}', '{"a":2,"b":1}', '{"a":{"x":1,"y":2}}'],
    cases: {
      '{"$expr": {"$gt": ["$b", "$a"]}}': "0",
      '{"$and": [{"a": 1}, {"$or": [{"b": 5}, {"b": 2}]}]}': "0",
      '{"$jsonSchema": {"required": ["b"], "properties": {"a": {"minimum": 2}}}}': "1",
      '{"$sampleRate": 1}': "0 1 2",
      '{"$sampleRate": 0}': "",
      '{"$comment": "all", "a": {"$comment": "x", "$gt": 1}}': "1",
      '{"a": {"y": 2, "x": 1}}': "",
      '{"a": {"x": 1, "y": 2}}': "2",
      '{"a": {"$gte": {"$minKey": 1}, "$lt": {"$maxKey": 1}}}': "0 1 2",
    },
  },
};

for (const [name, { documents, cases }] of Object.entries(groups)) {
  test(`compileFilter() matches ${name} as MongoDB does`, () => {
    for (const [filter, wanted] of Object.entries(cases)) {
      assert.equal(found(filter, documents), wanted, filter);
    }
  });
}

test("a collation applies to strings, also in arrays and documents", () => {
  const documents = [
    '{"a":"Anna"}',
    '{"a":["ANNA"]}',
    '{"a":{"b":"anna"}}',
    '{"a":"Ánna"}',
    '{"a":"b"}',
  ];
  assert.equal(found('{"a": "anna"}', documents, true), "0 1");
  assert.equal(found('{"a": {"$in": ["ANNA", {"b": "Anna"}]}}', documents, true), "0 1 2");
  assert.equal(found('{"a": {"$gt": "ANNA"}}', documents, true), "3 4");
  assert.equal(found('{"a": {"$regex": "anna"}}', documents, true), "");
});

test("positionIn() returns the array element that made a document match", () => {
  const cases: readonly (readonly [
    filter: string,
    document: string,
    position: number | undefined,
  ])[] = [
    ['{"a": 5}', '{"a": [1, 5, 5]}', 1],
    ['{"a.b": 2}', '{"a": [{"b": [1]}, {"b": [7, 8, 2]}]}', 1],
    ['{"a": {"$elemMatch": {"$gt": 1, "$lt": 3}}}', '{"a": [0, 9, 2]}', 2],
    ['{"a": {"$gte": 1}, "b": 3}', '{"a": [1, 2], "b": [1, 2, 3]}', 2],
    ['{"a": 5}', '{"a": 5}', undefined],
    ['{"$or": [{"a": 5}, {"a": 6}]}', '{"a": [5]}', undefined],
  ];
  for (const [filter, document, position] of cases) {
    const { positionIn } = compileFilter(parseExtendedDocument(filter), { now: 0 });
    assert.equal(positionIn(encodeDocument(parseExtendedDocument(document))), position, filter);
  }
});
