import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { islandRings, manyShapes, multiPolygon } from "../../../test/support/large-shapes.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { recordWriterLoads } from "../../../test/support/writer-loads.ts";
import { must } from "../../base/assert.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";

const numbersFrom = (first: number) => Array.from({ length: 100 }, (_, at) => first + at);
const arrays = numberedDocuments(300, (id) => ({ a: numbersFrom(100 * id) }));
const plain = { key: documentOf({ b: 1 }) };
const unique = { key: documentOf({ a: 1 }), isUnique: true };

async function inTransaction(t: TestContext, rows: readonly Record<string, unknown>[]) {
  const database = await documentsDatabase(new TickingClock());
  const { engine, documents, session } = database;
  t.after(() => engine.close());
  await database.insert(...rows);
  await session.begin();
  const outside = engine.openSession().context;
  return {
    ...database,
    commit: () => session.commit(must(session.transaction)),
    states: () => documents.listIndexes(outside, "b").map(({ state }) => state),
    faults: async () => {
      const { indexes } = await documents.check(outside, "b");
      return indexes.map(({ missing, extra }) => missing + extra);
    },
  };
}

/** Returns the share of the metered work that the busiest turn of the event loop has done. */
async function largestShareOf(work: () => unknown): Promise<number> {
  const start = cpuWorkMeter.done;
  const state = { last: start, most: 0, isDone: false };
  const sample = (): void => {
    state.most = Math.max(state.most, cpuWorkMeter.done - state.last);
    state.last = cpuWorkMeter.done;
    if (!state.isDone) setImmediate(sample);
  };
  setImmediate(sample);
  try {
    await work();
  } finally {
    state.isDone = true;
  }
  sample();
  return state.most / (state.last - start);
}

const shapes = {
  "many documents": numberedDocuments(100, () => ({ a: manyShapes })),
  "one document": [{ a: multiPolygon(islandRings(1_200)) }],
};

for (const [name, rows] of Object.entries(shapes)) {
  test(`a transaction builds a slow index of ${name} in slices`, async (t) => {
    const { documents, session, commit, states, faults } = await inTransaction(t, rows);
    const index = { key: documentOf({ a: "2dsphere" }) };
    const share = await largestShareOf(() =>
      documents.createIndexes(session.context, "b", [index]),
    );
    assert.ok(share < 0.4, String(share));
    assert.deepEqual(states(), []);
    await commit();
    assert.deepEqual([states(), await faults()], [["ready"], [0]]);
  });
}

test("a call or commit during the paused build of a transaction sees the whole index", async (t) => {
  const { documents, session, insert, commit, states, faults } = await inTransaction(t, arrays);
  const created = [documents.createIndexes(session.context, "b", [unique])];
  assert.equal((await insert({ _id: "late", a: 29_999 })).inserted, 0);
  created.push(documents.createIndexes(session.context, "b", [{ key: documentOf({ a: -1 }) }]));
  assert.ok(created.every((result) => result instanceof Promise));
  await Promise.all([commit(), ...created]);
  assert.deepEqual(states(), ["ready", "ready"]);
  assert.deepEqual(await faults(), [0, 0]);
});

test("a paused build that fails leaves the rest of its transaction", async (t) => {
  const { documents, session, insert, find, commit, states } = await inTransaction(t, arrays);
  await insert({ _id: "twin", a: 7 });
  const create = async () => documents.createIndexes(session.context, "b", [plain, unique]);
  await assert.rejects(create, hasMongoCode(11_000));
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
  await documents.beginIndexes(session.context, "b", [unique, plain]);
  await commit();
  assert.deepEqual([states(), (await find({ a: 7 })).length], [["failed", "ready"], 2]);
});

test("a write of another client during a paused build is a conflict", async (t) => {
  const { engine, documents, session, commit, states } = await inTransaction(t, arrays);
  const created = documents.createIndexes(session.context, "b", [unique]);
  await Promise.all([engine.bucket("b").insert({ a: 7 }), created]);
  await assert.rejects(async () => commit(), { code: "CONFLICT" });
  assert.deepEqual(states(), []);
});

for (const count of [1, 2]) {
  test(`a transaction builds the slow index of a bucket on ${count} of two shards in slices`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 2, spread: 2 });
    const client = all.connect(1);
    await all.until(all.engine(0).bucket("b").insertMany(arrays));
    if (count === 2) assert.equal(await all.until(client.call(["BUCKET.DIVIDE", "b"])), "OK");
    const loads = recordWriterLoads(t);
    const create = ["BUCKET.INDEX", "CREATE", "b", '{"a":{"bson_type":"int32"}}'];
    const replies = await all.until(client.pipeline("BEGIN", create, "COMMIT"));
    assert.deepEqual(replies, ["OK", "OK", "OK"]);
    assert.ok(Math.max(...loads) < 1, loads.join());
    const { documents } = all.engine(0);
    const checked = documents.check(all.engine(0).openSession().context, "b");
    const { indexes } = await all.until(Promise.resolve(checked));
    assert.deepEqual(
      indexes.map(({ missing, extra }) => missing + extra),
      [0],
    );
  });
}
