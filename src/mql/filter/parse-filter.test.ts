import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { parseFilter } from "./parse-filter.ts";

test("parseFilter() omits conditions that always match", () => {
  const parse = (filter: string) => parseFilter(parseExtendedDocument(filter));
  const isOne = { kind: "compare", path: "a", operator: "eq", value: 1 };
  assert.deepEqual(parse("{}"), { kind: "always" });
  assert.deepEqual(parse('{"a": 1, "$comment": "x"}'), isOne);
  assert.deepEqual(parse('{"a": {"$eq": 1, "$comment": "x"}}'), isOne);
  assert.deepEqual(parse('{"a": 1, "$or": [{"a": 1}]}'), {
    kind: "and",
    filters: [isOne, { kind: "or", filters: [isOne] }],
  });
});

test("a DBRef is a plain value", () => {
  const filter = parseExtendedDocument('{"a": {"$ref": "c", "$id": 5}}');
  const value = new Map<string, string | number>([
    ["$ref", "c"],
    ["$id", 5],
  ]);
  assert.deepEqual(parseFilter(filter), { kind: "compare", path: "a", operator: "eq", value });
});

const refused: readonly (readonly [filter: string, code: number, message: string])[] = [
  [
    '{"$foo": 1}',
    2,
    "unknown top level operator: $foo. If you have a field name that starts with a '$' symbol, " +
      "consider using $getField or $setField.",
  ],
  ['{"$and": 1}', 2, "$and must be an array"],
  ['{"$or": []}', 2, "$and/$or/$nor must be a nonempty array"],
  ['{"$or": [1]}', 2, "$or/$and/$nor entries need to be full objects"],
  ['{"$where": 1}', 2, "$where got bad type"],
  ['{"$text": 1}', 2, "$text expects an object"],
  ['{"$jsonSchema": 1}', 14, "$jsonSchema must be an object"],
  ['{"$sampleRate": 2}', 2, "numeric argument to $sampleRate must be in [0, 1]"],
  ['{"a": {"$elemMatch": 1}}', 2, "$elemMatch needs an Object"],
  ['{"a": {"$elemMatch": {"$expr": 1}}}', 2, "$expr can only be applied to the top-level document"],
];

test("parseFilter() rejects invalid filters with MongoDB's messages", () => {
  for (const [filter, code, message] of refused) {
    assert.throws(
      () => parseFilter(parseExtendedDocument(filter)),
      (error: Error) => {
        assert.equal(error.message, message, filter);
        return mongoCodeOf(error) === code;
      },
      filter,
    );
  }
});

test("parseFilter() reads the list of a large $in only once", () => {
  let reads = 0;
  const numbers = Array.from({ length: 2000 }, (_, at) => at);
  const get = (target: number[], name: string | symbol): unknown => {
    if (name === "1999") reads++;
    return Reflect.get(target, name);
  };
  const list = new Proxy(numbers, { get });
  for (const path of ["a", "a", "b"]) {
    const node = parseFilter(new Map([[path, new Map([["$in", list]])]]));
    assert.deepEqual(node, { kind: "in", path, values: numbers, regexes: [] });
  }
  assert.equal(reads, 1);
});
