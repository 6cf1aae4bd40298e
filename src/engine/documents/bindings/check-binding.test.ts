import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf } from "../../../../test/support/documents-fixture.ts";
import type { BsonArray } from "../../../bson/types.ts";
import { checkBindingUpdate } from "./check-binding.ts";

function check(update: unknown, filter: object = {}, isMulti = false): void {
  checkBindingUpdate({
    filter: documentOf({ ...filter }),
    update: bson(update) as BsonArray,
    isMulti,
  });
}

test("checkBindingUpdate() accepts the fields of events", () => {
  check({ $inc: { n: "$$event.payload.n" }, $set: { m: "$$event.meta", at: "$$event.fireAt" } });
  check([{ $set: { all: "$$event", text: { $literal: "$$event.text" } } }]);
  const filter = { _id: "$$event.id", $expr: { $eq: ["$$event", 1] } };
  check({ $set: { a: "$$events.id" } }, filter, true);
});

test("checkBindingUpdate() rejects unknown event fields", () => {
  const cases: readonly (readonly [update: unknown, filter: object, message: RegExp])[] = [
    [
      { $set: { customer: "$$event.paylod.customer" } },
      {},
      /^Invalid update\.\$set\.customer "\$\$event\.paylod\.customer": .*did you mean payload\?$/,
    ],
    [{ $push: { a: { $each: ["$$event.ID"] } } }, {}, /\$push\.a\.\$each\.0 .*did you mean id\?$/],
    [[{ $set: { a: { $add: ["$$event.size", 1] } } }], {}, /^Invalid update\.0\.\$set\.a\.\$add/],
    [{ $set: { a: 1 } }, { $or: [{ _id: "$$event.kye" }] }, /^Invalid filter\.\$or\.0\._id/],
    [{ $set: { a: 1 } }, { $expr: { $eq: ["$a", "$$event.x"] } }, /^Invalid filter\.\$expr\.\$eq/],
    [{ $set: { a: "$$event" } }, {}, /expected a field of \$\$event: one of id, key/],
    [{ $set: { a: "$$event.id.x" } }, {}, /expected \$\$event\.id without fields$/],
  ];
  for (const [update, filter, message] of cases) {
    assert.throws(() => check(update, filter), { code: "INVALID_ARGUMENT", message });
  }
});

test("checkBindingUpdate() rejects a replacement of many documents", () => {
  check({ a: "$$event.id" }, { _id: 1 });
  assert.throws(() => check({ a: "$$event.id" }, {}, true), /multi update is not supported/);
});
