import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import {
  bson,
  documentOf,
  drainCursor,
  encodeObject,
} from "../../../test/support/documents-fixture.ts";
import { MeteredClock } from "../../../test/support/metered-clock.ts";
import { finishSteps } from "../../base/steps.ts";
import { BsonRegex } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { prepareFilter } from "../../mql/filter/prepare-filter.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { changeFirstMatch } from "./change-first-match.ts";

/** Compiling all patterns takes more than 4,000,000 units. */
const STEP_WORK_MAX = 1_200_000;
const VALIDATION_FAILED = 121;

const patterns = (from: number, length: number) =>
  Array.from({ length }, (_, n) => new BsonRegex(`^S${from + n}$`, "i"));

/** Both accept "s0" to "s499". */
const validators = {
  "one list": { s: { $in: patterns(0, 500) } },
  schema: {
    $jsonSchema: {
      properties: {
        s: { anyOf: patterns(0, 500).map(({ pattern }) => ({ pattern: `(?i)${pattern}` })) },
      },
    },
  },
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
  /** Works like collMod, whose own preparation does not count as a step. */
  const replaceValidator = (fields: Readonly<Record<string, unknown>>): void => {
    const next = documentOf(fields);
    checkSteps();
    finishSteps(prepareFilter(next, true));
    clock.reset();
    documents.changeBucket(engine.openSession().context, "b", { validator: next });
  };
  return { ...database, clock, setAll, checkSteps, replaceValidator };
}

for (const [name, validator] of Object.entries(validators)) {
  test(`a stored validator is compiled in steps by the first insert: ${name}`, async (t) => {
    const { find, insert, checkSteps } = await fixture(t, validator);
    assert.equal((await find({ s: "s1" })).length, 1);
    const { inserted, failed } = await insert({ s: "s499" }, { s: "s500" });
    assert.equal(inserted, 1);
    assert.match(
      String(failed[0]?.error),
      name === "schema"
        ? /s is "s500": regular expression did not/
        : /s is "s500": no matching value/,
    );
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

type Fixture = Awaited<ReturnType<typeof fixture>>;

const setOne = async ({ documents, session }: Fixture, _id: number) => {
  const change = { filter: documentOf({ _id }), update: documentOf({ $set: { s: "s499" } }) };
  const request = { bucket: "b", ...change, isMulti: false, isUpsert: true, pausesIfLarge: true };
  return documents.update(session.context, request);
};

/** Each writes "s499" into one document. */
const writes: Readonly<Record<string, (database: Fixture) => Promise<unknown>>> = {
  insert: ({ insert }) => insert({ s: "s499" }),
  update: (database) => setOne(database, 1),
  upsert: (database) => setOne(database, 3),
  "read and update": async ({ documents, session }) => {
    const request = { bucket: "b", filter: documentOf({ _id: 1 }) };
    const update = documentOf({ $set: { s: "s499" } });
    return changeFirstMatch(documents, session.context, {
      request,
      updateBytes: 20,
      mayPause: true,
      change: (own, _found, pausesIfLarge) =>
        documents.findAndModify(own, { ...request, update, pausesIfLarge }),
    });
  },
  $merge: async ({ documents, session }) => {
    const pipeline = bson([{ $limit: 1 }, { $set: { s: "s499" } }, { $merge: "b" }]) as BsonArray;
    return drainCursor(await documents.aggregate(session.context, { bucket: "b", pipeline }));
  },
};

for (const [name, write] of Object.entries(writes)) {
  test(`a validator that is replaced during a write is compiled in steps: ${name}`, async (t) => {
    const database = await fixture(t, validators["one list"]);
    const writing = write(database);
    for (let slices = 0; slices < 5; slices++) await nextSlice(database.clock);
    assert.deepEqual(await database.find({ s: "s499" }), []);
    database.replaceValidator({ s: { $in: [...patterns(1_000, 500), ...patterns(499, 1)] } });
    await writing;
    database.checkSteps();
    assert.equal((await database.find({ s: "s499" })).length, 1);
  });
}

for (const isAtomic of [false, true]) {
  test(`a long insert compiles a new validator in steps: ${isAtomic ? "atomic" : "in parts"}`, async (t) => {
    const { documents, session, replaceValidator, checkSteps, find } = await fixture(t, {});
    const rows = Array.from({ length: 12_000 }, (_, n) =>
      encodeObject({ s: n < 11_999 ? "s0" : "s500" }),
    );
    const request = { bucket: "b", documents: rows, isAtomic, mayPause: true };
    const inserting = Promise.resolve(documents.insert(session.context, request));
    replaceValidator(validators["one list"]);
    if (isAtomic) await assert.rejects(inserting, hasMongoCode(VALIDATION_FAILED));
    else assert.equal((await inserting).inserted, rows.length - 1);
    checkSteps();
    assert.deepEqual(await find({ s: "s500" }), []);
  });
}

test("an update of several documents stays atomic while a validator with $expr is compiled", async (t) => {
  const $or = [{ $expr: { $eq: ["$s", "other"] } }, validators.schema];
  const { documents, session, insert, find, replaceValidator } = await fixture(t, {});
  await insert(
    ...Array.from({ length: 40 }, (_, n) => ({ _id: 3 + n, t: n < 39 ? "s499" : "no" })),
  );
  replaceValidator({ $or });
  const update = documentOf({ $rename: { t: "s" }, $set: { seen: true } });
  const request = { bucket: "b", filter: documentOf({}), update, isMulti: true };
  await assert.rejects(
    async () => documents.update(session.context, { ...request, pausesIfLarge: true }),
    hasMongoCode(VALIDATION_FAILED),
  );
  assert.deepEqual(await find({ seen: true }), []);
});

test("an update of several documents stays atomic if describing its error takes long", async (t) => {
  const $and = [
    { $expr: { $ne: ["$s", "no"] } },
    ...Array.from({ length: 1_000 }, (_, n) => ({ n: { $ne: n } })),
  ];
  const { documents, session, insert, find, replaceValidator } = await fixture(t, {});
  await insert(...Array.from({ length: 40 }, (_, n) => ({ _id: 3 + n, t: n < 39 ? "yes" : "no" })));
  replaceValidator({ $and });
  const update = documentOf({ $rename: { t: "s" }, $set: { seen: true } });
  const request = { bucket: "b", filter: documentOf({}), update, isMulti: true };
  await assert.rejects(
    async () => documents.update(session.context, { ...request, pausesIfLarge: true }),
    hasMongoCode(VALIDATION_FAILED),
  );
  assert.deepEqual(await find({ seen: true }), []);
});

const withExpression = {
  "one list": { $expr: { $ne: ["$s", "other"] }, ...validators["one list"] },
  schema: { $or: [{ $expr: { $eq: ["$s", "other"] } }, validators.schema] },
};

for (const [name, validator] of Object.entries(withExpression)) {
  test(`an update of several documents that cannot pause stays atomic: $expr and ${name}`, async (t) => {
    const { insert, update, find, replaceValidator } = await fixture(t, {});
    await insert(
      ...Array.from({ length: 100 }, (_, n) => ({ _id: 3 + n, t: n < 99 ? "s499" : "no" })),
    );
    replaceValidator(validator);
    for (const state of ["not compiled", "compiled"]) {
      const updating = update({}, { $rename: { t: "s" }, $set: { seen: true } });
      await assert.rejects(updating, hasMongoCode(VALIDATION_FAILED));
      assert.equal((await find({ seen: true })).length, 0, state);
    }
  });
}
