import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { readDocument } from "../../bson/read.ts";
import { encodeDocument } from "../../bson/write.ts";
import {
  decodePlacement,
  encodePlacement,
  hashedKeyPattern,
  shardOfDocument,
} from "./placement.ts";

test("decodePlacement() returns what was stored, with a move in progress", () => {
  const key = hashedKeyPattern(["a.b", "c"]);
  const move = { shards: [0, 2], key, id: 7, indexIds: [3], phase: "held" } as const;
  const row = encodeDocument(encodePlacement({ shards: [1], move }));
  assert.deepEqual(decodePlacement(readDocument(row)), { shards: [1], move });
});

test("shardOfDocument() does not read the shard key if the bucket is on one shard", () => {
  const key = hashedKeyPattern(["a"]);
  const document = encodeObject({ a: [1] });
  assert.equal(shardOfDocument({ shards: [2], key }, document), 2);
  assert.throws(() => shardOfDocument({ shards: [1, 2], key }, document), /is an array/);
});
