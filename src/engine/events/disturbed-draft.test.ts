/** Writes between the steps of a draft must neither change its result nor make it start again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { collectItems } from "../../../test/support/library-database.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { seeds } from "../../../test/support/torture.ts";
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { BatchCoordinator } from "../../models/events/results/batches.ts";
import type { EventChange } from "../../models/events/changes/pending-event-editor.ts";
import { decodeDueSpan } from "../../models/events/topics/due-index.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { PausableOperation } from "../../shard/pausable-operation.ts";
import type { Shard } from "../../shard/shard.ts";
import { DECLARED_ROWS_PER_STEP } from "../../shard/write-draft.ts";
import { open } from "../open/open.ts";

const HOUR_MS = 3_600_000;
/** With this many children the draft of a cancel is staged, and that of a reschedule is not. */
const COUNT = 4800;
const NEW_DELAY_MS = 2 * HOUR_MS;
const delays = [undefined, 0, 1000, HOUR_MS, NEW_DELAY_MS];
const ids = Array.from({ length: COUNT }, (_, n) => `e${n}`);

type Database = Awaited<ReturnType<typeof openWithChildren>>;
interface Disturbance {
  readonly ids: string[];
  readonly delayMs: number | undefined;
}

/** Some children share a due time, some have their own, and some are ready or due soon. */
async function openWithChildren(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close());
  await db.events.configureTopic("t", { partitions: 2 });
  const children = ids.map((id, n) => {
    const choices = [HOUR_MS, HOUR_MS + n, NEW_DELAY_MS, 1000, n % 3 === 0 ? 0 : HOUR_MS, HOUR_MS];
    const payload = "x".repeat(n < 500 ? 300 : 1);
    return { topic: "t", id, payload, in: must(choices[Math.floor(n / 400) % choices.length]) };
  });
  const join = { topic: "joins", id: "j", payload: "x" };
  await db.transactAsync((tx) => tx.events.startBatch({ id: "b", children, join }));
  return db;
}

function disturb(db: Database, disturbance: Disturbance): void {
  const { delayMs } = disturbance;
  const change: EventChange =
    delayMs === undefined
      ? { kind: "cancel" }
      : { kind: "reschedule", at: db.clock.now() + delayMs };
  const { shard, topics } = db.shardParts;
  shard.run((tx) => topics.model.changes.change(tx, { topic: "t", ids: disturbance.ids }, change));
}

async function stateOf(db: Database) {
  const { shard, topics } = db.shardParts;
  const now = db.clock.now();
  const partitions = must(topics.model.catalog.find("t")).partitions.map((partition) => {
    const rows = shard.tip.range(partition.duesPrefix, partition.duesEnd);
    const pending = Array.from(rows, decodeDueSpan).flatMap(({ due, offset, count }) =>
      Array.from({ length: count }, (_, k) => `${offset + k} ${due - now}`),
    );
    assert.equal(pending.length, partition.pending);
    const blocks = [...shard.tip.range(partition.blocksPrefix, partition.blocksEnd)];
    assert.equal(
      blocks.reduce((sum, [, row]) => sum + row.length, 0),
      partition.bytes,
    );
    return pending;
  });
  const events = await collectItems(db.events.replay({ topic: "t" }));
  return {
    partitions,
    events: events.map(({ id, at, offset }) => `${id} ${at - now} ${offset}`).toSorted(),
    cancelled: (await db.events.getBatch("b"))?.cancelled,
  };
}

for (const seed of seeds(1, 20)) {
  for (const delayMs of [undefined, NEW_DELAY_MS, 0]) {
    const what = delayMs === undefined ? "cancel" : `reschedule by ${delayMs} ms`;
    test(`a drafted ${what} survives writes to its events, seed ${seed}`, async (t) => {
      const random = new SeededRandom(seed);
      const selector =
        random.below(2) === 0
          ? { topic: "t", prefix: "e" }
          : { topic: "t", ids: ids.filter((_, n) => n % 50 !== 7) };
      const changeOf = (db: Database) => {
        const at = delayMs === undefined ? undefined : db.clock.now() + delayMs;
        return db.atomicEventChange({ namespaceId: 0, selector, at });
      };
      const outcomeOf = async (
        db: Database,
        change: ReturnType<typeof changeOf>,
        isSliced = false,
      ) => {
        const sliced = db.slicedEventCall([0, "t"], (tx) => change.steps(tx));
        const count = await (db.shardParts.shard as Shard).execute(
          isSliced ? sliced : (tx) => change.apply(tx),
        );
        change.release();
        return { count, ...(await stateOf(db)) };
      };

      const db = await openWithChildren(t);
      const disturbances: Disturbance[] = [];
      const { drafts } = db.shardParts.shard;
      const build = drafts.build.bind(drafts);
      let attempts = 0;
      t.mock.method(drafts, "build", (write: Parameters<typeof build>[0]) =>
        build(function* (draft) {
          attempts++;
          const steps = write(draft);
          for (let step = steps.next(); ; step = steps.next()) {
            if (step.done === true) return step.value;
            const from = random.below(COUNT);
            const some = ids.slice(from, from + 1 + random.below(6));
            disturbances.push({ ids: some, delayMs: delays[random.below(delays.length)] });
            disturb(db, must(disturbances.at(-1)));
            yield;
          }
        }),
      );
      const drafted = changeOf(db);
      await drafted.prepare();
      await db.clock.advance(1000);
      const reports = t.mock.method(BatchCoordinator.prototype, "count");
      const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
      const stepped = t.mock.method(db.shardParts.topics.model.changes, "changeInSteps");
      const commits = sliceCommits(t);
      const outcome = await outcomeOf(db, drafted, true);
      assert.deepEqual([commits.adopted, stepped.mock.callCount()], [1, 0]);
      assert.deepEqual([attempts, direct.mock.callCount()], [1, 0]);
      assert.ok(reports.mock.callCount() <= 6 * disturbances.length);
      reports.mock.restore();

      const plain = await openWithChildren(t);
      const change = changeOf(plain);
      for (const each of disturbances) disturb(plain, each);
      await plain.clock.advance(1000);
      assert.deepEqual(outcome, await outcomeOf(plain, change));
    });
  }
}

test("a sliced commit declares the rows of its draft once, in steps", async (t) => {
  const db = await openWithChildren(t);
  const change = db.atomicEventChange({ namespaceId: 0, selector: { topic: "t", prefix: "e" } });
  await change.prepare();
  // The commit has work left for the events that fire, so it is sliced.
  await db.clock.advance(1000);
  const commits = sliceCommits(t);
  const rowsBySlice = new Map<number, number>();
  const all: Key[] = [];
  const { dependOnRows } = PausableOperation.prototype;
  function countRows(this: PausableOperation, keys: Iterable<Key>): void {
    const rows = [...keys];
    all.push(...rows);
    rowsBySlice.set(commits.slices, (rowsBySlice.get(commits.slices) ?? 0) + rows.length);
    dependOnRows.call(this, rows);
  }
  t.mock.method(PausableOperation.prototype, "dependOnRows", countRows);
  const sliced = db.slicedEventCall([0, "t"], (tx) => change.steps(tx));
  assert.equal(await (db.shardParts.shard as Shard).execute(sliced), COUNT);
  change.release();
  assert.equal(commits.adopted, 1);
  assert.ok(all.length > 2 * COUNT && all.length < new Set(all).size + 10, `${all.length} rows`);
  // A slice may also declare the rows of a few topics.
  assert.ok(Math.max(...rowsBySlice.values()) < DECLARED_ROWS_PER_STEP + 10);
});
