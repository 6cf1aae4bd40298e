import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, toPlain } from "../../../../test/support/documents-fixture.ts";
import { Binary } from "../../../bson/types.ts";
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import {
  hasSubfieldsByEventField,
  buildEventVariable,
  substituteEventIntoFilter,
  parsePayloadDocument,
  substituteEventIntoUpdate,
  createEventValueLookup,
} from "./event-values.ts";

function event(payload: string | Uint8Array, meta: Readonly<Record<string, string>> = {}) {
  const place = { topic: "t", id: "e1", at: 5, createdAt: 1, partition: 0, offset: 7 };
  return { ...place, payload: Buffer.from(payload), meta } satisfies DecodedEvent;
}

const values = createEventValueLookup(
  buildEventVariable(event('{"n":5,"list":[1],"sly":{"$gt":0}}', { a: "b" })),
);
type Fields = Readonly<Record<string, unknown>>;

test("substituteEventIntoFilter() substitutes values, never operators", () => {
  const cases: readonly (readonly [Fields, Fields])[] = [
    [
      { _id: "$$event.id", a: 1 },
      { _id: { $eq: "e1" }, a: 1 },
    ],
    [{ a: "$$event.payload.sly" }, { a: { $eq: { $gt: 0 } } }],
    [{ a: { $gt: "$$event.payload.n" } }, { a: { $gt: 5 } }],
    [{ a: { $in: ["$$event.payload.n", 1] } }, { a: { $in: [5, 1] } }],
    [{ a: { b: "$$event.payload.n" } }, { a: { b: 5 } }],
    [
      { $or: [{ a: "$$event.key" }, { a: { $not: { $lt: "$$event.offset" } } }] },
      { $or: [{ a: { $eq: "e1" } }, { a: { $not: { $lt: 7n } } }] },
    ],
    [{ $expr: { $eq: ["$a", "$$event.id"] } }, { $expr: { $eq: ["$a", "$$event.id"] } }],
  ];
  for (const [filter, expected] of cases) {
    assert.deepEqual(toPlain(substituteEventIntoFilter(documentOf(filter), values)), expected);
  }
  const missing = documentOf({ a: "$$event.payload.none" });
  assert.throws(
    () => substituteEventIntoFilter(missing, values),
    /Event has no \$\$event\.payload\.none/,
  );
});

test("substituteEventIntoUpdate() omits fields that the event lacks", () => {
  const update = documentOf({ $set: { a: "$$event.payload.none", b: "$$event.meta.a", c: 1 } });
  assert.deepEqual(toPlain(substituteEventIntoUpdate(update, values)), { $set: { b: "b", c: 1 } });
  const pipeline = [documentOf({ $set: { a: "$$event.id" } })];
  assert.equal(substituteEventIntoUpdate(pipeline, values), pipeline);
  const sly = documentOf({ $push: { a: "$$event.payload.sly" } });
  assert.throws(() => substituteEventIntoUpdate(sly, values), /names that start with "\$"$/);
});

test("payloads are documents, other values, text or bytes", () => {
  const payloadOf = (payload: string | Uint8Array) =>
    buildEventVariable(event(payload)).get("payload");
  assert.equal(payloadOf("5"), 5);
  assert.equal(payloadOf("no json"), "no json");
  assert.deepEqual(payloadOf(Uint8Array.of(255)), new Binary(0, Buffer.of(255)));
  assert.deepEqual(parsePayloadDocument(event('{"a":1}')), documentOf({ a: 1 }));
  assert.throws(
    () => parsePayloadDocument(event("[]")),
    /Payload of event "e1" must be a JSON object/,
  );
  assert.throws(() => parsePayloadDocument(event(Uint8Array.of(255))), /it is not UTF-8/);
  assert.equal(buildEventVariable(event("1", { partition_key: "k" })).get("key"), "k");
  assert.deepEqual(
    [...buildEventVariable(event("1")).keys()],
    [...hasSubfieldsByEventField.keys()],
  );
});
