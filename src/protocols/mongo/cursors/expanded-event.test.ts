import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

type Plain = Readonly<Record<string, unknown>>;

interface Cursor {
  readonly id: bigint;
  readonly nextBatch: readonly Plain[];
}

/** Runs some commands, and returns the events of a change stream on their database. */
async function eventsOf(t: TestContext, commands: readonly Plain[], showExpandedEvents = true) {
  const ask = await mongoCommandRunner(t);
  const pipeline = [{ $changeStream: { showExpandedEvents } }];
  const { id } = (await ask({ aggregate: 1, pipeline, cursor: {} }))["cursor"] as Cursor;
  for (const command of commands) assert.equal((await ask(command))["errmsg"], undefined);
  const { cursor } = await ask({ getMore: id, collection: "$cmd.aggregate" });
  return (cursor as Cursor).nextBatch;
}

const index = { v: 2, key: { a: 1 }, name: "a" };
const idIndex = { v: 2, key: { _id: 1 }, name: "_id_" };
const commands = [
  { create: "c", validator: { a: 1 } },
  { createIndexes: "c", indexes: [index] },
  { collMod: "c", index: { name: "a", hidden: true } },
  { collMod: "c", validator: {}, validationLevel: "off" },
  { dropIndexes: "c", index: "*" },
  { create: "v", viewOn: "c", pipeline: [] },
  { insert: "d", documents: [{ _id: 1 }] },
  { renameCollection: "test.c", to: "test.d", dropTarget: true, $db: "admin" },
];

test("showExpandedEvents reports changes to collections and indexes", async (t) => {
  const events = await eventsOf(t, commands);
  const c = events[0]?.["collectionUUID"];
  const d = events[6]?.["collectionUUID"];
  assert.notDeepEqual(c, d);
  const told = events.map((event) => {
    return [event["operationType"], event["collectionUUID"], event["operationDescription"]];
  });
  assert.deepEqual(told, [
    ["create", c, { validator: { a: 1 }, idIndex }],
    ["createIndexes", c, { indexes: [index] }],
    ["modify", c, { index: { name: "a", hidden: true } }],
    ["modify", c, { validator: {}, validationLevel: "off" }],
    ["dropIndexes", c, { indexes: [{ ...index, hidden: true }] }],
    ["create", undefined, { viewOn: "c", pipeline: [] }],
    ["create", d, { idIndex }],
    ["insert", d, undefined],
    ["drop", d, undefined],
    ["rename", c, { to: { db: "test", coll: "d" }, dropTarget: d }],
  ]);
  assert.deepEqual(events[2]?.["stateBeforeChange"], {
    collectionOptions: { uuid: c, validator: { a: 1 } },
    indexOptions: { hidden: false },
  });
});

test("without showExpandedEvents a stream has no expanded events or fields", async (t) => {
  const events = await eventsOf(t, commands, false);
  assert.deepEqual(
    events.map((event) => event["operationType"]),
    ["insert", "drop", "rename"],
  );
  assert.ok(events.every((event) => !("collectionUUID" in event)));
});

test("disambiguatedPaths lists the paths whose dotted form is ambiguous", async (t) => {
  const document = { _id: 1, a: { 1: 1, b: [{ 2: 1 }] }, "e.f": 1, text: "x".repeat(200) };
  const withField = { $setField: { field: "e.f", input: "$$ROOT", value: 2 } };
  const cases = [
    [{ $set: { "a.1": 2, "a.b.0.2": 3 } }, { "a.1": ["a", "1"], "a.b.0.2": ["a", "b", 0, "2"] }],
    [{ $set: { 5: 1, "a.01": 1, "a.b.1": 1 } }, {}],
    [{ $unset: { "a.1": 1 } }, { "a.1": ["a", "1"] }],
    [[{ $replaceWith: withField }], { "e.f": ["e.f"] }],
  ] as const;
  const events = await eventsOf(t, [
    { insert: "c", documents: [document] },
    { update: "c", updates: cases.map(([u]) => ({ q: {}, u })) },
  ]);
  const told = events.slice(2).map((event) => {
    return (event["updateDescription"] as Plain)["disambiguatedPaths"];
  });
  assert.deepEqual(
    told,
    cases.map(([, paths]) => paths),
  );
});
