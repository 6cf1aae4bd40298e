import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { withIndex } from "./bucket.ts";
import type { Bucket } from "./bucket.ts";
import { defaultBucketSettings } from "./catalog.ts";
import { newIndexFromDefinition } from "./define-index.ts";
import type { IndexDefinition } from "./define-index.ts";

const empty: Bucket = {
  id: 1,
  namespaceId: 0,
  name: "b",
  uuid: Buffer.alloc(16),
  settings: defaultBucketSettings,
  indexes: [],
  isRemoved: false,
  hasLongIds: false,
};

interface Asked extends Omit<IndexDefinition, "key"> {
  readonly key: Readonly<Record<string, unknown>>;
}

/** Returns the outcome of requesting the second index when the first one exists. */
function conflict(first: Asked, second: Asked): string {
  const define = (bucket: Bucket, { key, ...more }: Asked) => {
    return newIndexFromDefinition(bucket, { ...more, key: documentOf(key) });
  };
  const index = define(empty, first) ?? assert.fail();
  const bucket = withIndex(empty, { ...index, id: 2, state: "ready" });
  try {
    return define(bucket, second) === undefined ? "there" : "new";
  } catch (error) {
    return `${mongoCodeOf(error)} ${(error as Error).message}`;
  }
}

test("an index conflict error shows all options of both indexes", () => {
  const found = conflict(
    { key: { a: 1 } },
    {
      key: { a: 1 },
      isUnique: true,
      isSparse: true,
      partialFilter: undefined,
      expireAfterSeconds: 7,
    },
  );
  assert.match(found, /^86 An existing index has the same name as the requested index\./);
  const both =
    'Requested index: { v: 2, unique: true, key: { a: 1 }, name: "a_1", sparse: true, ' +
    'expireAfterSeconds: 7 }, existing index: { v: 2, key: { a: 1 }, name: "a_1" }';
  assert.ok(found.endsWith(both), found);
});

const others = documentOf({ weights: { a: 3 } });
const cases: readonly (readonly [first: Asked, second: Asked, answer: RegExp])[] = [
  [{ key: { a: 1 } }, { key: { a: 1 } }, /^there$/],
  [{ key: { a: 1 } }, { key: { a: 1 }, isHidden: true }, /^85 .* same name but different options/],
  [{ key: { a: 1 } }, { key: { a: 1 }, name: "x" }, /^85 .* with a different name: a_1$/],
  [
    { key: { a: 1 }, expireAfterSeconds: 5 },
    { key: { a: 1 }, name: "x" },
    /^85 .* different name and options\. .* expireAfterSeconds: 5 }$/,
  ],
  [{ key: { a: 1 } }, { key: { a: 1 }, name: "x", isUnique: true }, /^new$/],
  [{ key: { a: "text" } }, { key: { a: "text" } }, /^there$/],
  [{ key: { a: "text" } }, { key: { a: "text" }, others }, /^85 .* same name .* weights: { a: 3 }/],
  [{ key: { a: "text" } }, { key: { b: "text" } }, /^85 .* different name and options/],
  [
    { key: { a: "text" } },
    { key: { b: 1, c: "text" } },
    /^67 only one text index per collection allowed, found existing text index "a_text"$/,
  ],
];

test("newIndexFromDefinition() reports why an index conflicts", () => {
  for (const [first, second, answer] of cases) assert.match(conflict(first, second), answer);
});
