import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { until } from "../../../test/support/until.ts";
import { readField } from "../../bson/read.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { DocumentLockedError, DocumentLocks } from "./document-locks.ts";
import { DocumentQueryExecutor } from "./document-query-executor.ts";
import type { FindAndModifyRequest } from "./documents-api.ts";
import { awaitSearchTurn } from "./search-turns.ts";

const WRITERS = 25;
const TIME_LIMIT_EXCEEDED = 50;
const claim = {
  bucket: "b",
  filter: documentOf({ state: "new" }),
  update: documentOf({ $set: { state: "taken" } }),
};

/** Only the last 100 documents match, so each search takes several slices. */
async function fixture(t: TestContext) {
  const database = await documentsDatabase(new TickingClock());
  const { engine, documents, session, insert } = database;
  t.after(() => engine.close());
  await insert(...numberedDocuments(2_000, (n) => ({ n, state: n < 1_900 ? "done" : "new" })));
  await session.settled();
  const compete = (request: FindAndModifyRequest, length = WRITERS) =>
    Array.from({ length }, async () =>
      documents.findAndModify(engine.openSession().context, request),
    );
  return { ...database, compete };
}

const requests = {
  update: claim,
  "sorted update": { ...claim, sort: documentOf({ n: -1 }) },
  upsert: { ...claim, isUpsert: true },
  delete: { ...claim, update: undefined },
};

for (const [name, request] of Object.entries(requests)) {
  test(`each competing ${name} with a long search gets a document of its own`, async (t) => {
    const { compete, find } = await fixture(t);
    const searches = t.mock.method(DocumentQueryExecutor.prototype, "documents");
    const results = await Promise.all(compete(request));
    assert.deepEqual(new Set(results.map(({ matched }) => matched)), new Set([1]));
    const searchCount = searches.mock.callCount();
    assert.ok(searchCount > 2 * WRITERS && searchCount <= 5 * WRITERS, `${searchCount} searches`);
    assert.equal((await find({ state: "new" })).length, 100 - WRITERS);
  });
}

test("competing sorted writes that move their match back each get another one", async (t) => {
  const { compete, find } = await fixture(t);
  const update = documentOf({ $inc: { n: 1_000 } });
  await Promise.all(compete({ ...claim, update, sort: documentOf({ n: 1 }) }));
  const moved = await find({ n: { $gte: 2_000 } });
  const wanted = numberedDocuments(WRITERS, (n) => ({
    _id: 1_900 + n,
    n: 2_900 + n,
    state: "new",
  }));
  assert.deepEqual(moved, wanted);
});

test("a sorted write ends although its only match keeps moving back", async (t) => {
  const { engine, compete, update } = await fixture(t);
  const filter = documentOf({ state: "new", n: { $gte: 1_999 } });
  const state = { isOver: false };
  const claiming = Promise.all(compete({ ...claim, filter, sort: documentOf({ n: 1 }) }, 1));
  void claiming.finally(() => (state.isOver = true));
  while (!state.isOver) {
    await update({ _id: 1_999 }, { $inc: { n: 1 } }, false);
    await nextSlice(engine.shardParts.clock);
  }
  assert.equal((await claiming)[0]?.matched, 1);
});

const fasterWrites = {
  deletes: undefined,
  claims: claim.update,
  postpones: documentOf({ $inc: { n: 10_000 } }),
};

for (const [name, update] of Object.entries(fasterWrites)) {
  for (const sort of [documentOf({ n: 1 }), undefined]) {
    if (sort === undefined && name === "postpones") continue;
    const kind = sort === undefined ? "an unsorted" : "a sorted";
    test(`${kind} write gets the first match beside a faster writer that ${name} it`, async (t) => {
      const { engine, documents, session, compete, insert } = await fixture(t);
      await insert(
        ...numberedDocuments(3_000, (n) => ({ _id: 2_000 + n, n: 2_000 + n, state: "new" })),
      );
      await session.settled();
      const state = { isOver: false };
      const claiming = Promise.all(compete({ ...claim, sort }, 1));
      void claiming.finally(() => (state.isOver = true));
      let next = 1_900;
      for (; !state.isOver && next < 5_000; next++) {
        const filter = documentOf({ _id: next, state: "new" });
        const { matched } = await documents.findAndModify(session.context, {
          bucket: "b",
          filter,
          update,
        });
        if (matched === 0) break;
        await nextSlice(engine.shardParts.clock);
      }
      const [result] = await claiming;
      assert.equal(readField(result?.document ?? assert.fail("It starved"), "n"), next);
      assert.ok(next < 5_000);
    });
  }
}

test("competing writes report no match only when none is left", async (t) => {
  const { compete, find } = await fixture(t);
  const filter = documentOf({ state: "new", n: { $gte: 1_985 } });
  const results = await Promise.all(compete({ ...claim, filter }));
  assert.equal(results.filter(({ matched }) => matched === 1).length, 15);
  assert.equal((await find({ state: "taken" })).length, 15);
});

test("a competing write that waits for a lock does not keep its turn", async (t) => {
  const { compete, documents, session, update, find } = await fixture(t);
  await session.begin();
  const transaction = session.transaction ?? assert.fail();
  documents.useSnapshotIsolation(session.context);
  await update({ _id: 1_901 }, { $set: { state: "locked" } }, false);
  const waits = t.mock.method(DocumentLocks.prototype, "whenReleased");
  const blocked = Promise.all(compete(claim, 3));
  await until(() => waits.mock.callCount() === 2);
  await Promise.all(compete({ ...claim, sort: documentOf({ n: -1 }) }, 3));
  await session.commit(transaction);
  await blocked;
  assert.equal((await find({ state: "taken" })).length, 6);
});

test("maxTimeMs includes the wait for a turn", async (t) => {
  const { compete, find } = await fixture(t);
  const results = await Promise.allSettled(compete({ ...claim, maxTimeMs: 1_000 }, 100));
  const errors = results.flatMap((each) => (each.status === "rejected" ? [each.reason] : []));
  assert.ok(errors.length > 0 && errors.every(hasMongoCode(TIME_LIMIT_EXCEEDED)));
  assert.equal((await find({ state: "new" })).length, errors.length);
});

test("awaitSearchTurn() passes over a long turn and a waiter that has failed", async (t) => {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const locks = new DocumentLocks(clock, shard);
  const take = (check = () => {}) => awaitSearchTurn("q", { locks, clock, check });
  await take();
  const failed = assert.rejects(take(() => assert.fail("killed")));
  let end: (() => void) | undefined;
  const last = take().then((given) => (end = given));
  await clock.advance(1_999);
  await failed;
  assert.equal(end, undefined);
  await clock.advance(1);
  (await last)();
  assert.equal(locks.turns.has("q"), false);
});

test("awaitSearchTurn() fails at the deadline, and the next write keeps waiting", async (t) => {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const locks = new DocumentLocks(clock, shard);
  const events: string[] = [];
  const take = (deadline?: number) => awaitSearchTurn("q", { locks, clock, deadline, check() {} });
  const end = await take();
  const failed = assert.rejects(take(locks.deadlineOf(130)), hasMongoCode(TIME_LIMIT_EXCEEDED));
  void failed.then(() => events.push("failed"));
  const next = take().finally(() => events.push("begun"));
  await clock.advance(129);
  assert.equal(events.length, 0);
  await clock.advance(1);
  assert.deepEqual(events, ["failed"]);
  end();
  (await next)();
});

test("a search after a wait gets only the rest of the time limit", async (t) => {
  const { engine, documents, session, compete, find } = await fixture(t);
  const { clock } = engine.shardParts;
  const { buckets } = documents.shardParts.parts;
  const turn = buckets.locks.turns.join(`search ${session.context.namespace.id} b`);
  const late = Promise.all(compete({ ...claim, maxTimeMs: 10_000 }, 1));
  // Each reading advances this clock by 1 ms.
  for (let ms = 0; ms < 9_980; ms++) clock.monotonic();
  turn.end();
  await assert.rejects(late, hasMongoCode(TIME_LIMIT_EXCEEDED));
  assert.deepEqual(await find({ state: "taken" }), []);
});

test("a write that waits for a reserved document fails at its deadline", async (t) => {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const locks = new DocumentLocks(clock, shard);
  const reserved = new DocumentLockedError(new RowsLockedError(() => new Promise(() => {})));
  const errors: unknown[] = [];
  locks.whenReleased(reserved, locks.deadlineOf(50)).catch((error: unknown) => errors.push(error));
  await clock.advance(50);
  assert.deepEqual(errors.map(hasMongoCode(TIME_LIMIT_EXCEEDED)), [true]);
});

test("a write that leaves a queue early does not start the next turn", async (t) => {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const locks = new DocumentLocks(clock, shard);
  const first = locks.turns.join("q");
  locks.turns.join("q").end();
  await clock.advance(0);
  assert.equal(locks.turns.has("q"), true);
  first.end();
  await clock.advance(0);
  assert.equal(locks.turns.has("q"), false);
});

test("awaitSearchTurn() lets others go first if too little time is left for a search", async (t) => {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const locks = new DocumentLocks(clock, shard);
  const begun: number[] = [];
  const take = async (maxTimeMs: number) => {
    const deadline = locks.deadlineOf(maxTimeMs);
    const end = await awaitSearchTurn("q", { locks, clock, deadline, check() {} });
    begun.push(maxTimeMs);
    return end;
  };
  const endFirst = await take(0);
  const others = [60, 70, 500].map(async (ms) => (await take(ms))());
  await clock.advance(50);
  endFirst();
  await Promise.all(others);
  assert.deepEqual(begun, [0, 500, 60, 70]);
});

test("a write behind a slow search for the same query gives up its first attempt early", async (t) => {
  const { engine, documents, session, compete } = await fixture(t);
  const { clock } = engine.shardParts;
  const { turns } = documents.shardParts.parts.buckets.locks;
  const turn = turns.join(`search ${session.context.namespace.id} b`);
  for (let ms = 0; ms < 50; ms++) clock.monotonic();
  const searches = t.mock.method(DocumentQueryExecutor.prototype, "documents").mock;
  const writes: Promise<{ matched: number }>[] = [];
  let total = 0;
  const examinedBy = (filter: object): number => {
    writes.push(...compete({ ...claim, filter: documentOf({ ...filter }), maxTimeMs: 60_000 }, 1));
    const executor = searches.calls.at(-1)?.this;
    assert.ok(executor instanceof DocumentQueryExecutor);
    // The queries of an engine share their counters.
    const examined = executor.counts.documents - total;
    total += examined;
    return examined;
  };
  const first = examinedBy({ state: "new", n: { $lte: 5_000 } });
  const twin = examinedBy({ state: "new", n: { $lte: 5_001 } });
  const other = examinedBy({ state: "new", n: 1_999 });
  turn.end();
  const results = await Promise.all(writes);
  assert.ok(twin <= 256 && first > twin && other > twin, `${first}, ${twin}, ${other}`);
  assert.deepEqual(new Set(results.map(({ matched }) => matched)), new Set([1]));
});
