import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { MeteredClock } from "../../../test/support/metered-clock.ts";
import { BsonRegex } from "../../bson/types.ts";

/** Compiling all patterns takes more than 4,000,000 units. */
const STEP_WORK_MAX = 1_200_000;
const VALIDATION_FAILED = 121;

const patterns = (from: number, length: number) =>
  Array.from({ length }, (_, n) => new BsonRegex(`^S${from + n}$`, "i"));

/** Both accept "s0" to "s499". */
const validators = {
  "one list": { s: { $in: patterns(0, 500) } },
  "short lists": {
    $or: Array.from({ length: 10 }, (_, n) => ({ s: { $in: patterns(50 * n, 50) } })),
  },
};

/** Sets the validator last, so that it is decoded but not yet compiled, as after a restart. */
async function fixture(t: TestContext, validator: Readonly<Record<string, unknown>>) {
  const clock = new MeteredClock();
  const database = await documentsDatabase(clock);
  const { engine, documents, session } = database;
  t.after(() => engine.close());
  await database.insert({ _id: 1, s: "s1" }, { _id: 2, s: "s2" });
  documents.changeBucket(session.context, "b", { validator: documentOf(validator) });
  await session.settled();
  clock.reset();
  const setAll = async (s: unknown) => {
    const request = { filter: documentOf({}), update: documentOf({ $set: { s } }), isMulti: true };
    return documents.update(session.context, { bucket: "b", ...request, pausesIfLarge: true });
  };
  const checkSteps = (): void => {
    // The last step ends here.
    clock.monotonic();
    assert.ok(clock.longestStep < STEP_WORK_MAX, `${clock.longestStep} units`);
  };
  return { ...database, setAll, checkSteps };
}

for (const [name, validator] of Object.entries(validators)) {
  test(`a stored validator is compiled in steps by the first insert: ${name}`, async (t) => {
    const { find, insert, checkSteps } = await fixture(t, validator);
    assert.equal((await find({ s: "s1" })).length, 1);
    const { inserted, failed } = await insert({ s: "s499" }, { s: "s500" });
    assert.equal(inserted, 1);
    assert.match(String(failed[0]?.error), /s is "s500": no matching value/);
    checkSteps();
  });
}

test("an update of several documents compiles the validator in steps, and stays atomic", async (t) => {
  const { setAll, find, checkSteps, documents, session } = await fixture(t, validators["one list"]);
  assert.equal((await setAll("s499")).modified, 2);
  checkSteps();
  await documents.insert(session.context, {
    bucket: "b",
    documents: [encodeObject({ _id: 3, s: "s3", t: "invalid" })],
  });
  const update = documentOf({ $rename: { t: "s" }, $set: { seen: true } });
  const request = { bucket: "b", filter: documentOf({}), update, isMulti: true };
  await assert.rejects(
    async () => documents.update(session.context, { ...request, pausesIfLarge: true }),
    hasMongoCode(VALIDATION_FAILED),
  );
  assert.deepEqual(await find({ seen: true }), []);
});

test("a write that has paused for the validator is checked against a newer one", async (t) => {
  const { setAll, insert, documents, session } = await fixture(t, validators["one list"]);
  const [updating, inserting] = [setAll("s499"), insert({ s: "s499" })];
  documents.changeBucket(session.context, "b", { validator: documentOf({ s: { $ne: "s499" } }) });
  await assert.rejects(updating, hasMongoCode(VALIDATION_FAILED));
  assert.equal((await inserting).inserted, 0);
});

test("a large validator that is not compiled yet applies where nothing can pause", async (t) => {
  const { documents, session } = await fixture(t, validators["one list"]);
  const { context } = session;
  const insert = async (s: string) => {
    const request = { bucket: "b", documents: [encodeObject({ s })], isAtomic: true };
    return context.atomically(() => documents.insert(context, request));
  };
  assert.equal((await insert("s499")).inserted, 1);
  await assert.rejects(insert("s500"), hasMongoCode(VALIDATION_FAILED));
});

test("a write that has paused keeps its compiled validator if an index is created", async (t) => {
  const { insert, documents, session, checkSteps } = await fixture(t, validators["one list"]);
  const inserting = insert({ s: "s499" });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ z: 1 }) }]);
  assert.equal((await inserting).inserted, 1);
  checkSteps();
});
