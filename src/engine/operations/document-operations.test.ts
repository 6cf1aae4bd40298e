import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { documentOperations, isDocumentWriteCall } from "./document-operations.ts";

test("aggregate needs all buckets that a pipeline reads and writes", () => {
  const pipeline = [
    { $lookup: { from: "a", as: "x", pipeline: [{ $unionWith: { coll: "b", pipeline: [] } }] } },
    { $facet: { one: [{ $graphLookup: { from: "c" } }], two: [{ $unionWith: "d" }] } },
    { $merge: { into: { db: "other", coll: "e" } } },
    { $out: { db: "other", coll: "f" } },
  ].map(documentOf);
  const place = { namespace: "n", bucket: "own" };
  const requests = documentOperations.aggregate.needs([pipeline], place);
  const shown = requests.map(({ namespaces, keys, reads, writes }) => {
    return `${namespaces[0]}.${keys[0]} ${reads ? "r" : ""}${writes ? "w" : ""}`;
  });
  const expected = ["n.own r", "n.a r", "n.b r", "n.c r", "n.d r", "other.e rw", "other.f rw"];
  assert.deepEqual(shown, expected);
});

test("isDocumentWriteCall() decodes only a pipeline that mentions a writing stage", () => {
  const writes = (stage: object): boolean =>
    isDocumentWriteCall({ operation: "aggregate", args: encodeObject({ pipeline: [stage] }) });
  const stages = [{ $out: "b" }, { $merge: "b" }, { $match: { a: "$out" } }];
  assert.deepEqual(stages.map(writes), [true, true, false]);
  const args = encodeObject({ pipeline: [{ $match: { a: 1 } }] });
  const { done } = cpuWorkMeter;
  assert.equal(isDocumentWriteCall({ operation: "aggregate", args }), false);
  assert.equal(cpuWorkMeter.done, done);
});
