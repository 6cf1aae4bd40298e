/** Tests that statements over many measurements and windows cost what they read or remove. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import type { QueryFixture } from "../../../../test/support/query-fixture.ts";
import { countSnapshotReads } from "../../../../test/support/snapshot-reads.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { BlockReadAhead } from "../../../models/series/points/block-read-ahead.ts";
import { PointDeleter } from "../../../models/series/points/deleter.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { RetentionEnforcer } from "./retention-enforcer.ts";

const WEEK_NS = 7n * 86_400n * 1_000_000_000n;
/** An fsync takes this many turns of the event loop. */
const FSYNC_TURNS = 40;

function linesOf(count: number, line: (n: number) => string): string {
  return Array.from({ length: count }, (_, n) => line(n)).join("\n");
}

async function openSealed(...writes: readonly string[]): Promise<QueryFixture> {
  const fixture = await openQueryFixture(writes.join("\n"));
  await fixture.models.storage.seal();
  return fixture;
}

const removals = [
  ["DELETE WHERE time < 2w", 400, 200],
  ["DELETE WHERE time < 2w AND v = 1", 400, 200],
  ["DELETE WHERE time >= 0", 0, 0],
  ["DROP SERIES WHERE h = 'a'", 0, 0],
] as const;

for (const [statement, count, seriesLeft] of removals) {
  test(`${statement} shares fsyncs among measurements and windows`, async (t) => {
    const { ask, log, shard } = await openSealed(
      linesOf(800, (n) => `m${n % 200},h=a v=1 ${BigInt(Math.floor(n / 200)) * WEEK_NS}`),
    );
    const append = log.append.bind(log);
    let fsyncs = 0;
    let fsync: Promise<void> | undefined;
    const sync = async (): Promise<void> => {
      fsyncs++;
      for (let turn = 0; turn < FSYNC_TURNS; turn++) await nextTick();
      fsync = undefined;
    };
    t.mock.method(log, "append", async (...parts: Parameters<typeof append>) => {
      await Promise.all([append(...parts), (fsync ??= sync())]);
    });
    assert.equal(await ask(statement), "");
    assert.ok(fsyncs <= 50, `${fsyncs} fsyncs`);
    if (statement.startsWith("DELETE")) assert.equal(shard.pending, undefined);
    const counted = await ask("SELECT count(v) FROM /m/");
    const sum = [...counted.matchAll(/\[0,(\d+)\]/g)].reduce((all, [, n]) => all + Number(n), 0);
    assert.equal(sum, count);
    assert.equal((await ask("SHOW SERIES")).split("h=a").length - 1, seriesLeft);
  });
}

const oldWindows = linesOf(100, (n) => `old v=1 ${BigInt(n) * WEEK_NS}`);
const newSeries = linesOf(1000, (n) => `m,h=${n},tenth=${n % 10} v=1 ${100n * WEEK_NS}`);

test("a query does not look up each series in the windows of other series", async (t) => {
  const { ask } = await openSealed(oldWindows, newSeries);
  const lookups = t.mock.method(BlockReadAhead.prototype, "blocksOf").mock;
  assert.match(await ask("SELECT * INTO copy FROM m GROUP BY *"), /\[0,1000\]/);
  assert.ok(lookups.callCount() <= 1500, `${lookups.callCount()} lookups`);
  assert.match(await ask("SELECT count(v) FROM old"), /\[0,100\]/);
});

for (const statement of [
  "DROP SERIES FROM m WHERE tenth = '0'",
  "DELETE FROM m WHERE tenth = '0' AND time > 0",
]) {
  test(`${statement} skips the windows of other series`, async (t) => {
    const { ask, models } = await openSealed(oldWindows, newSeries);
    const seeks = t.mock.method(OperationTransaction.prototype, "range").mock;
    assert.equal(await ask(statement), "");
    await models.storage.seal();
    assert.ok(seeks.callCount() <= 1000, `${seeks.callCount()} seeks`);
    assert.equal(models.storage.windows().at(-1)?.stats.points, 900);
  });
}

/** Each window has a few series, whose ids are far apart. */
const scattered = linesOf(2000, (n) => {
  return `m,h=${n},odd=${n % 2} v=1 ${BigInt(Math.floor(n / 2) % 200) * WEEK_NS}`;
});

function countSeeks(t: TestContext, { shard }: QueryFixture): () => number {
  const inSnapshots = countSnapshotReads(t, shard);
  const inOperations = t.mock.method(OperationTransaction.prototype, "range").mock;
  const onTip = t.mock.method(shard.tip, "range").mock;
  return () => inSnapshots.seeks + inOperations.callCount() + onTip.callCount();
}

for (const [statement, result, seriesLeft] of [
  ["DELETE FROM m WHERE odd = '1' AND time >= 0", /^$/, 1000],
  ["DROP SERIES FROM m WHERE odd = '1'", /^$/, 1000],
  ["SHOW SERIES WHERE time >= 199w", /^(?:[^=]*h=\d*9[89],odd=\d){10}[^=]*$/, 2000],
  ["SHOW TAG VALUES WITH KEY = odd WHERE time > 0", /"0".*"1"/, 2000],
] as const) {
  test(`${statement} reads each window a few times`, async (t) => {
    const fixture = await openSealed(scattered);
    const { ask, models } = fixture;
    const seeks = countSeeks(t, fixture);
    assert.match(await ask(statement), result);
    await models.storage.seal();
    assert.ok(seeks() <= 2000, `${seeks()} seeks`);
    assert.match(await ask("SHOW SERIES EXACT CARDINALITY"), new RegExp(`\\[${seriesLeft}\\]`));
    assert.match(await ask("SELECT count(v) FROM m"), new RegExp(`\\[0,${seriesLeft}\\]`));
  });
}

test("retention does not search the other windows for each window that it drops", async (t) => {
  const fixture = await openSealed(scattered);
  const { ask, write, clock } = fixture;
  await write("m,h=7,odd=1 v=2");
  await ask("ALTER RETENTION POLICY autogen ON db DURATION 4w");
  await clock.advance(2 * 86_400_000);
  const enforcer = new RetentionEnforcer({ ...fixture, warn: assert.fail });
  t.after(() => enforcer.close());
  const seeks = countSeeks(t, fixture);
  await enforcer.check();
  assert.ok(seeks() <= 10_000, `${seeks()} seeks`);
  assert.match(await ask("SHOW SERIES"), /\[\["m,h=7,odd=1"\]\]/);
  assert.match(await ask("SELECT count(v), sum(v) FROM m"), /\[0,1,2\]/);
});

test("a DELETE whose condition matches nothing checks a long series in several operations", async (t) => {
  const { ask } = await openSealed(
    linesOf(140_000, (n) => `m v=1 ${n}`),
    "m v=2 140000",
  );
  const steps = t.mock.method(PointDeleter.prototype, "step").mock;
  assert.equal(await ask("DELETE FROM m WHERE v = 2"), "");
  assert.equal(steps.callCount(), 2);
  assert.match(await ask("SELECT count(v), max(v) FROM m"), /\[0,140000,1\]/);
});
