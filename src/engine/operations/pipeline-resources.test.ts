import assert from "node:assert/strict";
import { test } from "node:test";
import { bson } from "../../../test/support/documents-fixture.ts";
import { bucketsInPipeline } from "./pipeline-resources.ts";

test("bucketsInPipeline() finds what stages read and write, however deep they are", () => {
  const pipeline = [
    { $match: { from: "nothing" } },
    { $lookup: { from: "a", pipeline: [{ $unionWith: "b" }], as: "x" } },
    { $facet: { all: [{ $graphLookup: { from: "c" } }, { $unionWith: { coll: "d" } }] } },
    { $lookup: { from: { db: "shop", coll: "e" }, as: "y" } },
    { $merge: { into: { db: "shop", coll: "f" } } },
    { $merge: { into: "g" } },
    { $merge: "h" },
    { $out: "i" },
    { $out: { db: "shop", coll: "j" } },
  ];
  const found = bucketsInPipeline(bson(pipeline)).map(({ namespace, bucket, isWritten }) => {
    return `${namespace ?? ""}.${bucket}${isWritten ? "!" : ""}`;
  });
  assert.deepEqual(found, [
    ".a",
    ".b",
    ".c",
    ".d",
    "shop.e",
    "shop.f!",
    ".g!",
    ".h!",
    ".i!",
    "shop.j!",
  ]);
});
