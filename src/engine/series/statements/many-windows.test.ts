/** Tests that statements over many measurements and windows cost what they read or remove. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import type { QueryFixture } from "../../../../test/support/query-fixture.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { BlockReadAhead } from "../../../models/series/points/block-read-ahead.ts";
import { OperationTransaction } from "../../../shard/operation.ts";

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
