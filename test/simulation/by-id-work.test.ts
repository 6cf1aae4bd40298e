/**
 * Operations by id read about as many rows among 100 events as among 3,000, whatever the state and
 * age of the events, also as the first call after a start. A change by tag works in bounded steps.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { ReadView, Row } from "../../src/store/base-tree.ts";
import { LayeredView } from "../../src/store/layered-view.ts";
import { EngineFixture } from "../support/engine-fixture.ts";
import { ageDedupIndex, eventsModelOf } from "../support/old-ids.ts";
import { until } from "../support/until.ts";

const topic = "t";
const day = 86_400_000;
const meta = { user: "ann" };

type Prepare = (db: EngineFixture, count: number) => Promise<unknown>;

/** Events are published in batches of 5, so that there are many rows of each kind. */
async function publish(db: EngineFixture, count: number, dueOf: (k: number) => number) {
  const batches = Array.from({ length: count / 5 }, (_, batch) => {
    const numbers = [0, 1, 2, 3, 4].map((k) => 5 * batch + k);
    return db.events.publishBatch(numbers.map((k) => db.event(`e${k}`, dueOf(k), { meta })));
  });
  await Promise.all(batches);
}

function groupIn(db: EngineFixture) {
  const { catalog, groups } = eventsModelOf(db);
  const at = groups.get(catalog.get(topic), "g").partitions.get(0);
  assert.ok(at);
  return at;
}

const states: Record<string, Prepare> = {
  pending: (db, count) => publish(db, count, (k) => db.now + 30 * day + k),
  ready: (db, count) => publish(db, count, () => db.now),
  parked: async (db, count) => {
    await db.events.limitGroup("g", topic, { perKey: { tag: "user", concurrency: 1 } });
    await publish(db, count, () => db.now);
    const inbox = await db.subscribe();
    await until(() => groupIn(db).parked.waiting === count - 1, { everyTurn: true });
    await inbox.subscription.release();
  },
  retrying: async (db, count) => {
    await publish(db, count, () => db.now);
    const inbox = await db.subscribe({ batchSize: 1000, credits: count });
    const outcome = { ok: false, error: "no", delayMs: 30 * day } as const;
    await until(
      async () => {
        const ids = new Set(inbox.take().map(({ deliveryId }) => deliveryId));
        for (const id of ids) await db.events.settleEncoded(id, outcome);
        return groupIn(db).retries.waiting === count;
      },
      { everyTurn: true },
    );
  },
};

const operations: Record<string, (db: EngineFixture, id: string) => Promise<unknown>> = {
  get: (db, id) => db.events.get(topic, id),
  eventState: (db, id) => db.events.eventState(topic, id),
  publish: (db, id) => db.publish(id, db.now + day),
  reschedule: (db, id) => db.events.reschedule({ topic, ids: [id] }, db.now + day),
  replace: (db, id) => db.events.publish(db.event(id, db.now + day), { replace: true }),
  cancel: (db, id) => db.events.cancel({ topic, ids: [id] }),
  transact: (db, id) => db.engine.transact((tx) => tx.events.cancel({ topic, ids: [id] })),
};

async function prepared(t: TestContext, prepare: Prepare, count: number): Promise<EngineFixture> {
  const db = await EngineFixture.start(t);
  await db.events.createGroup("g", topic);
  await prepare(db, count);
  return db;
}

/** Counts the rows that all views of the store return during `run`. */
async function rowsRead(t: TestContext, db: EngineFixture, run: () => Promise<unknown>) {
  const { range } = LayeredView.prototype;
  let rows = 0;
  const views: ReadView[] = [LayeredView.prototype, db.events.scope.parts.options.shard.tip];
  const gets = views.map((view) => t.mock.method(view, "get"));
  function* counted(this: LayeredView, ...given: Parameters<typeof range>): Generator<Row> {
    for (const row of range.apply(this, given)) {
      rows++;
      yield row;
    }
  }
  t.mock.method(LayeredView.prototype, "range", counted);
  await run();
  for (const { mock } of gets) rows += mock.callCount();
  t.mock.reset();
  return rows;
}

/** Counts the reads of each operation, for known and unknown ids and for new and old events. */
async function costs(t: TestContext, prepare: Prepare, count: number) {
  const db = await prepared(t, prepare, count);
  const reads = new Map<string, number>();
  let next = count - 1;
  for (const when of ["young", "old"]) {
    if (when === "old") await ageDedupIndex(db, 8 * day).then(() => db.restart());
    for (const [name, operation] of Object.entries(operations)) {
      const ids = { known: `e${next}`, unknown: `none${next}` };
      next -= 5;
      for (const [kind, id] of Object.entries(ids)) {
        reads.set(`${name}, ${kind}, ${when}`, await rowsRead(t, db, () => operation(db, id)));
      }
    }
  }
  await db.stop();
  return reads;
}

for (const [state, prepare] of Object.entries(states)) {
  test(`operations by id read few rows among many ${state} events`, async (t) => {
    const few = await costs(t, prepare, 100);
    const many = await costs(t, prepare, 3000);
    assert.ok((many.get("get, known, old") ?? 0) > 0, "Reads must be counted");
    for (const [name, rows] of many) {
      // Binary searches take a few more steps.
      assert.ok(rows <= 2 * (few.get(name) ?? 0) + 10, `${name}: ${rows}, ${few.get(name)} of few`);
    }
  });

  test(`a cancellation by tag changes few ${state} events per tick`, async (t) => {
    const db = await prepared(t, prepare, 2500);
    const perTurn = [0];
    // Each cancelled event leaves one note row.
    t.mock.method(eventsModelOf(db).history, "note", () => perTurn.push((perTurn.pop() ?? 0) + 1));
    let cancelled: number | undefined;
    const done = db.events.cancel({ topic, meta }).then((count) => (cancelled = count));
    await until(() => perTurn.push(0) > 0 && cancelled !== undefined, { everyTurn: true });
    assert.equal(await done, 2500);
    const most = Math.max(...perTurn);
    assert.ok(most > 0 && most <= (state === "pending" ? 1024 : 512), `${most} events in a turn`);
  });
}
