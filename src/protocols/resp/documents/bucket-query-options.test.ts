import assert from "node:assert/strict";
import { test } from "node:test";
import { parseBucketQueryOptions, parseCollationOption } from "./bucket-query-options.ts";
import type { BucketQueryOptionName } from "./bucket-query-options.ts";

const words: readonly BucketQueryOptionName[] = [
  "SORTBY",
  "RESULTSORT",
  "LIMIT",
  "TOTAL",
  "HINT",
  "NEW",
];

function read(...args: readonly string[]): object {
  return parseBucketQueryOptions(
    args.map((each) => Buffer.from(each)),
    0,
    words,
  );
}

test("parseBucketQueryOptions() reads options in any order and any case", () => {
  assert.deepEqual(read("limit", "20000", "NEW", "sortby", "a.b", "desc", "TOTAL", "0"), {
    limit: 10_000,
    returnsNew: true,
    sortBy: { field: "a.b", direction: -1 },
    total: 0,
  });
  assert.deepEqual(read("HINT", "primary-index"), { hint: "_id_" });
  assert.deepEqual(read("HINT", "$natural"), { hint: new Map([["$natural", 1]]) });
});

test("parseBucketQueryOptions() names what is wrong", () => {
  const cases: readonly (readonly [args: string, message: string])[] = [
    ["FOO", "Unknown 'FOO' argument"],
    ["SKIP 1", "'SKIP' is an unsupported argument"],
    ["NEW NEW", "Duplicate 'NEW' argument"],
    ["LIMIT", "LIMIT argument must be followed by a non-negative integer"],
    ["LIMIT 1.5", "LIMIT argument must be followed by a non-negative integer"],
    ["SORTBY a", "SORTBY argument must be followed by a field name and direction (ASC or DESC)"],
    ["SORTBY a up", "Unknown sort direction: 'up'"],
    ["SORTBY a ASC RESULTSORT a ASC", "SORTBY and RESULTSORT cannot use the same field: 'a'"],
  ];
  for (const [args, message] of cases) {
    assert.throws(() => read(...args.split(" ")), { message: `ERR ${message}` }, args);
  }
});

test("parseCollationOption() takes the names of BUCKET and of MongoDB", () => {
  const collation = parseCollationOption(Buffer.from('{"locale": "en", "numeric_ordering": true}'));
  assert.equal(collation.get("numericOrdering"), true);
  assert.throws(() => parseCollationOption(Buffer.from('{"locale": "en", "size": 1}')));
  assert.throws(
    () => parseCollationOption(undefined),
    /must be followed by a collation specification/,
  );
});
