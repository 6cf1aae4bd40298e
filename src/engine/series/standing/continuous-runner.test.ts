/** Tests scheduled runs, missed runs and late points with a simulated clock. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard, nextTick } from "../../../../test/support/test-shard.ts";
import type { TestShard } from "../../../../test/support/test-shard.ts";
import { CronosError } from "../../../base/errors.ts";
import {
  catalogObjectKindCodes,
  CatalogObjectStore,
} from "../../../models/series/catalog/catalog-objects.ts";
import { logPointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import { SeriesStorage } from "../../../models/series/points/storage.ts";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import {
  LATE_WINDOW_RECOMPUTE_DELAY_MS,
  RECOMPUTE_PAUSE_MS_MAX,
  FAILED_RUN_RETRY_MS,
} from "./continuous-result-updater.ts";
import { ContinuousQueryRegistry } from "./continuous-query-registry.ts";
import { ContinuousQueryRunner } from "./continuous-runner.ts";
import type { StoredContinuousQuery } from "../state/definition-contents.ts";
import { SeriesWriteFeed } from "../results/series-feed.ts";

const minuteMs = 60_000;
const start = Date.UTC(2030, 0, 1, 12, 0, 30);
const SOURCE = 1;

class Fixture {
  readonly parts: TestShard;
  readonly definitions: CatalogObjectStore<StoredContinuousQuery>;
  /** The computed spans, in minutes since 12:00. */
  readonly runs: string[] = [];
  readonly warnings: string[] = [];
  /** The removals that were passed to the last run. */
  removals: readonly PointRemoval[] = [];
  failure: Error | undefined;
  firstPast: bigint | undefined;
  /** Runs do not finish until this promise resolves. */
  slow: Promise<void> | undefined;
  readonly #runner: ContinuousQueryRunner;
  readonly #storage: SeriesStorage;

  constructor(parts: TestShard) {
    this.parts = parts;
    const { shard, clock } = parts;
    this.definitions = new CatalogObjectStore(catalogObjectKindCodes.continuousQuery, shard.tip);
    this.#storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
    this.#runner = new ContinuousQueryRunner({
      shard,
      clock,
      feed: new SeriesWriteFeed(shard, { clock }),
      definitions: this.definitions,
      dependsOnOrder: () => false,
      readersOf: () => this.definitions.list(),
      plan: (text) => ({
        intervals: { interval: BigInt(text) * 60_000_000_000n, offset: 0n, every: 0n, for: 0n },
        readsPoint: ({ measurementIds }, row) => measurementIds[row] === SOURCE,
        wholePart: (span) => span,
        firstPast: async () => this.firstPast,
        run: async ({ from, to }, { removals }) => {
          this.removals = removals;
          if (this.failure !== undefined) throw this.failure;
          await this.slow;
          this.runs.push(`${minuteOf(from)}-${minuteOf(to)}`);
        },
      }),
      shown: ({ name }) => `"${name}"`,
      warn: (message) => this.warnings.push(message),
    });
    this.#runner.changed();
  }

  static async open(parts: Partial<TestShard> = {}): Promise<Fixture> {
    return new Fixture(await openTestShard({}, { clock: new SimulatedClock(start), ...parts }));
  }

  async define(name: string, minutes: number): Promise<void> {
    const content = { text: String(minutes), ran: "", done: "", seen: 0 };
    const { shard } = this.parts;
    await shard.execute((tx) => this.definitions.put(tx, { databaseId: 1, name, content }));
    this.#runner.changed();
    await this.pass(0);
  }

  /** Writes a point this many minutes after 12:00. */
  async write(minute: number, measurementId = SOURCE): Promise<void> {
    const time = BigInt(start - 30_000 + minute * minuteMs) * 1_000_000n;
    const batch = seriesBatch([{ seriesId: 1, measurementId, time, fields: { 0: 1 } }]);
    await this.parts.shard.execute((tx) => this.#storage.write(tx, batch));
  }

  async pass(ms: number): Promise<void> {
    await this.parts.clock.advance(ms);
    for (let settling = 0; settling < 5; settling++) {
      await nextTick();
      await this.#runner.idle();
    }
  }

  changed(): void {
    this.#runner.changed();
  }

  lagMs(name: string): number {
    return this.#runner.stateOf({ databaseId: 1, name }).lagMs;
  }

  taken(): string[] {
    return this.runs.splice(0);
  }

  async close(): Promise<void> {
    await this.#runner.close();
    await this.parts.shard.close();
  }
}

function minuteOf(time: bigint): number {
  return Number(time / 1_000_000n - BigInt(start - 30_000)) / minuteMs;
}

test("ContinuousQueryRunner runs a query at the end of each group", async () => {
  const each = await Fixture.open();
  await each.define("q", 1);
  await each.pass(29_000);
  assert.deepEqual(each.taken(), []);
  await each.pass(1000);
  assert.deepEqual(each.taken(), ["0-1"]);
  await each.pass(minuteMs);
  assert.deepEqual(each.taken(), ["1-2"]);
});

test("ContinuousQueryRunner computes what it missed while it was closed", async () => {
  const before = await Fixture.open();
  await before.define("q", 1);
  await before.pass(30_000);
  await before.close();
  await before.parts.clock.advance(10 * minuteMs);
  const after = await Fixture.open(before.parts);
  await after.pass(0);
  assert.deepEqual(after.taken(), ["1-11"]);
});

test("ContinuousQueryRunner computes groups again that late points touched", async () => {
  const each = await Fixture.open();
  await each.define("q", 1);
  await each.pass(5 * minuteMs);
  each.taken();
  for (const minute of [1.5, 1.6, 2.1, 4]) await each.write(minute);
  await each.write(1.5, SOURCE + 1);
  await each.write(5.2);
  await each.pass(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  assert.deepEqual(each.taken(), ["1-3", "4-5"]);
  await each.pass(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  assert.deepEqual(each.taken(), []);
});

test("ContinuousQueryRunner finds late points that came before a crash", async () => {
  const before = await Fixture.open();
  await before.define("q", 1);
  await before.pass(5 * minuteMs);
  await before.write(2.5);
  await nextTick();
  await before.close();
  const after = await Fixture.open(before.parts);
  await after.pass(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  assert.deepEqual(after.taken(), ["2-3"]);
});

test("ContinuousQueryRunner makes up for runs that failed, and says why they did", async () => {
  const each = await Fixture.open();
  await each.define("q", 1);
  each.taken();
  each.failure = new Error("no such thing");
  await each.pass(minuteMs);
  await each.pass(minuteMs);
  assert.match(each.warnings[0] ?? "", /^Continuous query "q" failed: .*no such thing/);
  each.failure = undefined;
  await each.pass(minuteMs);
  assert.deepEqual(each.taken(), ["0-3"]);
});

test("ContinuousQueryRunner retries soon after a transient failure", async () => {
  const each = await Fixture.open();
  await each.define("q", 60);
  each.failure = new CronosError("DISK_FULL", "no room");
  await each.pass(60 * minuteMs);
  each.failure = undefined;
  await each.pass(FAILED_RUN_RETRY_MS);
  assert.deepEqual(each.taken(), ["0-60"]);
  assert.equal(each.warnings.length, 1);
});

test("ContinuousQueryRunner backfills a new query in parts", async () => {
  const each = await Fixture.open();
  each.firstPast = BigInt(start - 12_000.5 * minuteMs) * 1_000_000n;
  await each.define("q", 1);
  await each.pass(0);
  assert.deepEqual(each.taken(), ["-12000--2000", "-2000-0"]);
  await each.pass(30_000);
  assert.deepEqual(each.taken(), ["0-1"]);
});

test("ContinuousQueryRunner limits the delay of late points after a slow run, and reports it as lag", async () => {
  const each = await Fixture.open();
  await each.define("q", 60);
  await each.pass(60 * minuteMs);
  const runSlowly = async (): Promise<void> => {
    let end = (): void => {};
    each.slow = new Promise((resolve) => (end = resolve));
    await each.write(1);
    await nextTick();
    await each.parts.clock.advance(LATE_WINDOW_RECOMPUTE_DELAY_MS);
    await nextTick();
    await each.parts.clock.advance(5 * minuteMs);
    end();
    await each.pass(0);
    each.taken();
  };
  await runSlowly();
  await each.write(2);
  await each.pass(0);
  await each.pass(RECOMPUTE_PAUSE_MS_MAX - 1);
  assert.deepEqual([each.taken(), each.lagMs("q")], [[], RECOMPUTE_PAUSE_MS_MAX - 1]);
  await each.pass(1);
  assert.deepEqual([each.taken(), each.lagMs("q")], [["0-60"], 0]);
  await runSlowly();
  await each.pass(minuteMs);
  await each.write(3);
  await each.pass(0);
  await each.pass(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  assert.deepEqual(each.taken(), ["0-60"]);
});

test("ContinuousQueryRunner logs once that it cannot write its rows", async (t) => {
  const each = await Fixture.open();
  await each.define("q", 1);
  const full = new CronosError("DISK_FULL", "no room");
  t.mock.method(each.parts.shard, "execute", () => Promise.reject(full));
  for (let runs = 0; runs < 3; runs++) await each.pass(minuteMs);
  const behind = 'Continuous query "q" is 60 s behind';
  assert.deepEqual(each.warnings, ["Continuous queries: no room", behind]);
});

test("ContinuousQueryRunner reads retracted points again after a crash", async () => {
  const before = await Fixture.open();
  await before.define("q", 1);
  await before.pass(5 * minuteMs + 29_500);
  const time = BigInt(start + 2 * minuteMs) * 1_000_000n;
  const removal = { policyId: 1, measurementId: SOURCE, time, seriesIds: [7] };
  await before.parts.shard.execute((tx) => logPointRemoval(tx, removal));
  await before.pass(0);
  // A scheduled run saves the row before the late points are processed.
  await before.pass(500);
  await before.close();
  const after = await Fixture.open(before.parts);
  await after.pass(0);
  await after.pass(LATE_WINDOW_RECOMPUTE_DELAY_MS);
  assert.deepEqual([after.taken(), after.removals], [["2-3"], [removal]]);
  await after.pass(minuteMs);
  assert.deepEqual([after.taken(), after.removals], [["6-7"], []]);
});

test("ContinuousQueryRunner queues no rounds for changes during a round", async (t) => {
  const each = await Fixture.open();
  await each.define("q", 1);
  let finish = () => {};
  each.slow = new Promise((resolve) => (finish = resolve));
  const rounds = t.mock.method(ContinuousQueryRegistry.prototype, "enqueueInBackground").mock;
  await each.parts.clock.advance(30_000);
  for (let change = 0; change < 5; change++) {
    each.changed();
    await each.parts.clock.advance(1);
  }
  assert.equal(rounds.callCount(), 1);
  finish();
  await each.pass(0);
  await each.pass(minuteMs);
  assert.deepEqual(each.taken(), ["0-1", "1-2"]);
});
