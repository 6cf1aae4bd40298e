import assert from "node:assert/strict";
import { test } from "node:test";
import { bson } from "../../../../test/support/mongo-fixture.ts";
import { Decimal128, Double } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { CommandArguments } from "./arguments.ts";

function argumentsOf(fields: Readonly<Record<string, BsonValue>>, documents?: readonly Buffer[]) {
  const sequences = new Map(documents && [["documents", documents]]);
  return new CommandArguments({ body: encodeDocument(bson(fields)), sequences, database: "test" });
}

const codeOf = (run: () => unknown): number | undefined => {
  try {
    run();
    return undefined;
  } catch (error) {
    return mongoCodeOf(error);
  }
};

test("CommandArguments has the command's name, its database and typed arguments", () => {
  const args = argumentsOf({
    find: "c",
    limit: new Double(5),
    skip: 7n,
    singleBatch: 1,
    filter: bson({ a: 1 }),
    sort: null,
  });
  assert.deepEqual([args.name, args.database], ["find", "test"]);
  assert.deepEqual([args.count("limit"), args.count("skip")], [5, 7]);
  assert.equal(args.flag("singleBatch"), true);
  assert.deepEqual(args.document("filter"), bson({ a: 1 }));
  assert.deepEqual([args.document("sort"), args.has("sort")], [undefined, true]);
});

test("arguments of other types, negative counts and unknown names have MongoDB's codes", () => {
  const args = argumentsOf({
    find: "c",
    limit: "x",
    skip: -1,
    filter: 1,
    hint: new Decimal128(Buffer.alloc(16)),
    foo: 1,
    lsid: 1,
  });
  assert.equal(
    codeOf(() => args.count("limit")),
    14,
  );
  assert.equal(
    codeOf(() => args.count("skip")),
    51024,
  );
  assert.equal(
    codeOf(() => args.document("filter")),
    14,
  );
  assert.equal(
    codeOf(() => args.hint()),
    14,
  );
  assert.equal(
    codeOf(() => args.requiredDocument("update")),
    40414,
  );
  assert.throws(() => args.checkArguments(["limit", "skip", "filter", "hint"]), {
    message: "BSON field 'find.foo' is an unknown field.",
  });
});

test("documents() returns the original bytes, from the body or from a sequence", () => {
  const documents = [encodeDocument(bson({ a: 1 })), encodeDocument(bson({ b: 2 }))];
  const inside = argumentsOf({ insert: "c", documents: [bson({ a: 1 }), bson({ b: 2 })] });
  assert.deepEqual(inside.documents("documents"), documents);
  assert.deepEqual(argumentsOf({ insert: "c" }, documents).documents("documents"), documents);
  assert.equal(
    codeOf(() => argumentsOf({ insert: "c" }).documents("documents")),
    40414,
  );
  const wrong = argumentsOf({ insert: "c", documents: [1] });
  const text = /'insert\.documents\.0' is the wrong type 'int'/;
  assert.throws(() => wrong.documents("documents"), text);
  assert.equal(
    codeOf(() => argumentsOf({ insert: "c", documents: [] }, documents)),
    9,
  );
});
