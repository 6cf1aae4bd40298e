/** The steps of a SELECT are limited by bytes, however few points these belong to. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { executeSelect } from "../../../influxql/execute-select.ts";
import { BlockPointSource } from "../../../models/series/points/block.ts";
import type { Snapshot } from "../../../store/base-tree.ts";

const MB = 1024 * 1024;
const POINTS = 60;
const LENGTH = 400_000;

/** Stores 24 MB within one minute. Each MB that a query reads or decodes takes it a millisecond. */
async function start(t: TestContext) {
  const work = { bytes: 0, atPause: 0, longestStep: 0 };
  const pause = async (): Promise<void> => {
    work.longestStep = Math.max(work.longestStep, work.bytes - work.atPause);
    work.atPause = work.bytes;
  };
  const options = { fewSeries: 1 };
  const { shard, models, write, ask } = await openQueryFixture("", (statement, context) =>
    executeSelect(statement, { ...context, ...options, pause, clock: () => work.bytes / MB }),
  );
  for (let n = 0; n < POINTS; n++)
    await write(`m v=${n},s="${String(n).padEnd(LENGTH, "x")}"${n === 0 ? ",rare=1" : ""} ${n}000`);
  await models.storage.seal();

  const snapshot = shard.snapshot.bind(shard);
  t.mock.method(shard, "snapshot", (...args: Parameters<typeof snapshot>) => {
    const view = snapshot(...args);
    const range = view.range.bind(view);
    view.range = function* (...keys: Parameters<Snapshot["range"]>) {
      for (const row of range(...keys)) {
        work.bytes += row[1].length;
        yield row;
      }
    };
    return view;
  });
  const { column } = BlockPointSource.prototype;
  const decoded = new WeakSet<object>();
  t.mock.method(
    BlockPointSource.prototype,
    "column",
    function (this: BlockPointSource, id: number) {
      const found = column.call(this, id);
      if (found === undefined || decoded.has(found)) return found;
      decoded.add(found);
      for (const value of found.values) if (typeof value === "string") work.bytes += value.length;
      return found;
    },
  );
  /** Returns the times of the result's rows, and the MB of the longest step. */
  const run = async (query: string) => {
    Object.assign(work, { atPause: work.bytes, longestStep: 0 });
    const json = await ask(query);
    await pause();
    const times = Array.from(json.matchAll(/\[(\d+),/g), ([, time]) => Number(time) / 1000);
    return { times, stepMb: work.longestStep / MB };
  };
  return { run, options };
}

const all = Array.from({ length: POINTS }, (_, n) => n);
const cases = [
  ["SELECT s FROM m", all],
  ["SELECT v, s FROM m", all],
  ["SELECT v, s FROM m WHERE v != 7", all.filter((n) => n !== 7)],
  ["SELECT s FROM m ORDER BY time DESC", all.toReversed()],
  ["SELECT s FROM (SELECT v, s FROM m)", all],
  ["SELECT rare FROM m", [0]],
  ["SELECT s FROM m WHERE time >= 58000 LIMIT 1", [58]],
  ["SELECT last(s) FROM m WHERE time < 58000", [57]],
  ["SELECT count(s) FROM m WHERE time >= 58000", [58]],
  ["SELECT s INTO copy FROM m", [0]],
] as const;

test("a SELECT on long strings pauses after a few megabytes", async (t) => {
  const { run, options } = await start(t);
  const long: string[] = [];
  // With 0, even one series is read with the cursors for very many.
  for (options.fewSeries of [1, 0]) {
    for (const [query, expected] of cases) {
      const { times, stepMb } = await run(query);
      assert.deepEqual(times, expected, query);
      assert.ok(stepMb > 0);
      if (stepMb > 12) long.push(`${query} (${options.fewSeries}): ${stepMb} MB`);
    }
  }
  assert.deepEqual(long, []);
});
