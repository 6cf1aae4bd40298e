/** Reads of pending events must pause among the deleted rows that cancelled events leave. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { DeletedRowMeter, MANY_DELETED } from "../../../test/support/deleted-rows.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { TombstoneSkipRanges } from "../../store/tombstone-skip-ranges.ts";
import { TimeBudget } from "./budget.ts";

const topic = "t";
const HOUR_MS = 3_600_000;
const BATCH_EVENTS = 1000;

interface Plan {
  readonly partitions: number;
  readonly count: number;
  /** This many consecutive events share a due time. */
  readonly perTime: number;
  readonly isKept: (n: number) => boolean;
}

async function openWithCancelled(t: TestContext, { partitions, count, perTime, isKept }: Plan) {
  const clock = new TickingClock(undefined, TIME_SLICE_MS);
  const { engine } = await memoryEngine(clock);
  t.after(() => engine.close());
  const { events } = engine;
  const dueOf = (n: number): number => clock.now() + HOUR_MS + Math.floor(n / perTime);
  await events.configureTopic(topic, { partitions });
  const all = Array.from({ length: count }, (_, n) => n);
  for (let from = 0; from < count; from += BATCH_EVENTS) {
    const batch = all.slice(from, from + BATCH_EVENTS);
    await events.publishBatch(
      batch.map((n) => ({ topic, id: `${n}`, at: dueOf(n), payload: "x" })),
    );
  }
  await events.cancelEvents({ topic, ids: all.filter((n) => !isKept(n)).map(String) });
  return { engine, events, monitor: engine.monitors.of("global"), dueOf, kept: all.filter(isKept) };
}

function numbersOf(items: readonly { readonly id: string }[]): number[] {
  return items.map(({ id }) => Number(id));
}

const amongMany = {
  partitions: 1,
  count: 3 * MANY_DELETED + 2,
  perTime: 1,
  isKept: (n: number) => n === MANY_DELETED || n === 2 * MANY_DELETED + 1,
};

test("lists, searches, replays and the status pause among cancelled events", async (t) => {
  const meter = new DeletedRowMeter(t);
  const { events, monitor, dueOf, kept } = await openWithCancelled(t, amongMany);
  const page = await meter.assertPauses("a list", () => events.listPending({ topic }));
  assert.deepEqual([numbersOf(page.items), page.next], [kept, undefined]);
  const [status] = await meter.assertPauses("the status", () => monitor.topics([topic]));
  assert.equal(status?.nextDueAt, dueOf(MANY_DELETED));
  for (const order of ["oldest", "newest"] as const) {
    const search = () => monitor.search({ topic, states: ["pending"], order });
    const { items } = await meter.assertPauses(`a search for the ${order}`, search);
    assert.deepEqual(numbersOf(items), order === "oldest" ? kept : kept.toReversed());
  }
  const replayed: number[] = [];
  await meter.assertPauses("a replay", async () => {
    for await (const { id } of events.replay({ topic })) replayed.push(Number(id));
  });
  assert.deepEqual(replayed, kept);
});

test("a list that pauses among cancelled events is not changed by a cancel or flush", async (t) => {
  const { engine, events, kept } = await openWithCancelled(t, amongMany);
  const [page] = await Promise.all([
    events.listPending({ topic }),
    events.cancelEvents({ topic, ids: kept.map(String) }),
    engine.shardParts.shard.flush(),
  ]);
  assert.deepEqual(numbersOf(page.items), kept);
});

test("reads that pause among cancelled events end when the database closes", async (t) => {
  const { engine, events, monitor } = await openWithCancelled(t, amongMany);
  const reads = Promise.allSettled([events.listPending({ topic }), monitor.topics([topic])]);
  await engine.shardParts.topics.model.reads.close();
  for (const read of await reads)
    assert.match(read.status === "rejected" ? String(read.reason) : "", /closed/);
});

for (const perTime of [1, 5]) {
  test(`pages that end among cancelled events omit and repeat nothing (${perTime} per time)`, async (t) => {
    // Otherwise the first read would let the others skip the deleted rows.
    t.mock.method(TombstoneSkipRanges.prototype, "add", () => {});
    const { events, monitor, dueOf, kept } = await openWithCancelled(t, {
      partitions: 3,
      count: 3 * MANY_DELETED,
      perTime,
      isKept: (n) => n % 7001 < 9 && n > 9,
    });
    const listed = numbersOf((await events.listPending({ topic, limit: 1000 })).items);
    assert.deepEqual(listed.map(dueOf), kept.map(dueOf));
    assert.deepEqual(new Set(listed), new Set(kept));
    t.mock.method(TimeBudget.prototype, "mayContinue", async () => false);
    for (const order of ["oldest", "newest"] as const) {
      const found: number[] = [];
      let pages = 0;
      let after: string | undefined;
      do {
        const page = await monitor.search({ topic, states: ["pending"], order, after });
        found.push(...numbersOf(page.items));
        after = page.next;
        pages++;
      } while (after !== undefined);
      assert.deepEqual(found, order === "oldest" ? listed : listed.toReversed());
      assert.ok(pages > 1, `${pages} pages`);
    }
  });
}
