import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../../test/support/count-steps.ts";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { must } from "../../../base/assert.ts";
import { finishSteps } from "../../../base/steps.ts";
import { openTestShard, formatRows, nextTick } from "../../../../test/support/test-shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { IDS_PER_STEP } from "./series-ids.ts";
import { seriesWithMatchingValue } from "./tag-entries.ts";
import { SeriesIndex } from "./series-index.ts";
import type { BackgroundWorkStep } from "./series-index.ts";
import type { Tag } from "./series-tags.ts";
import { toBinaryString } from "./series-tags.ts";
import { readSeriesTombstones } from "./series-tombstones.ts";

const measurement = 7;

type Tags = Readonly<Record<string, string>>;

function tagsOf(tags: Tags): Tag[] {
  return Object.entries(tags).map(([key, value]) => [toBinaryString(key), toBinaryString(value)]);
}

function create(index: SeriesIndex, tx: Transaction, tags: Tags): number {
  const found = index.lookUp(tx, measurement, tagsOf(tags));
  return typeof found === "number" ? found : index.create(tx, found);
}

async function openIndex(): Promise<{
  readonly index: SeriesIndex;
  readonly shard: Awaited<ReturnType<typeof openTestShard>>["shard"];
  add(...series: Readonly<Record<string, string>>[]): number[];
}> {
  const { shard } = await openTestShard();
  const runWork = async (step: BackgroundWorkStep): Promise<void> => {
    await nextTick();
    while (shard.run(step));
  };
  const index = new SeriesIndex(shard.tip, { runWork });
  const add = (...series: Readonly<Record<string, string>>[]): number[] => {
    return shard.run((tx) => {
      const ids = series.map((tags) => create(index, tx, tags));
      index.flush(tx);
      return ids;
    });
  };
  return { index, shard, add };
}

test("SeriesIndex finds series by tags, ids by tag, keys and values in order", async () => {
  const { index, shard, add } = await openIndex();
  const [a, b, c] = add(
    { host: "a", region: "eu" },
    { host: "b", region: "eu" },
    { host: "c", région: "ü" },
  ) as [number, number, number];
  const { tip } = shard;
  assert.equal(index.lookUp(tip, measurement, tagsOf({ region: "eu", host: "b" })), b);
  assert.equal(typeof index.lookUp(tip, measurement, tagsOf({ host: "b" })), "object");
  assert.equal(typeof index.lookUp(tip, 8, tagsOf({ region: "eu", host: "b" })), "object");
  const eu = { key: "region", value: "eu" };
  assert.deepEqual([...finishSteps(index.seriesWithTag(tip, measurement, eu))], [a, b]);
  const hosts = groupTagEntries(index.tagValues(tip, measurement, "host"));
  const withHost = hosts.flatMap(([, ids]) => ids);
  assert.deepEqual(withHost, [a, b, c]);
  assert.deepEqual([...finishSteps(index.seriesOf(tip, measurement))], [a, b, c]);
  assert.equal(index.seriesCount(measurement), 3);
  assert.deepEqual(index.tagKeys(tip, measurement), ["host", "region", "région"]);
  const values = hosts.map(([value, ids]) => [value, ...ids]);
  assert.deepEqual(values, [
    ["a", a],
    ["b", b],
    ["c", c],
  ]);
  const expected: Tag[] = [
    ["host", "c"],
    ["région", "ü"],
  ];
  assert.deepEqual(index.tagsOf(tip, measurement, c), expected);
  assert.equal(index.tagsOf(tip, measurement, 99), undefined);
});

test("SeriesIndex merges series that are created one at a time into few rows", async () => {
  const { index, shard, add } = await openIndex();
  const ids = Array.from({ length: 1000 }, (_, i) => add({ region: "eu", host: `h${i}` })[0]);
  await nextTick();
  assert.deepEqual([...finishSteps(index.seriesOf(shard.tip, measurement))], ids);
  const rows = [...shard.tip.range("Si\x03", "Si\x04")];
  assert.ok(rows.length < 60, `${rows.length} rows`);
});

test("SeriesIndex.tagKeys is not affected by queries on other views", async () => {
  const { index, shard, add } = await openIndex();
  const remove = (ids: number[]): void => {
    shard.run((tx) => index.removeSeries(tx, measurement, Uint32Array.from(ids)));
  };
  const snapshot = async () => {
    await shard.tipDurable();
    return shard.snapshot();
  };
  add({ host: "a" });
  const regions = add({ region: "eu" }, { region: "us" });
  const before = await snapshot();
  remove(regions);
  const between = await snapshot();
  // A newer snapshot does not show keys that only an older one had.
  assert.deepEqual(index.tagKeys(before, measurement), ["host", "region"]);
  assert.deepEqual(index.tagKeys(between, measurement), ["host"]);
  assert.deepEqual(index.tagKeys(shard.tip, measurement), ["host"]);
  add({ region: "eu" });
  // An older snapshot does not show keys that were added later.
  assert.deepEqual(index.tagKeys(shard.tip, measurement), ["host", "region"]);
  assert.deepEqual(index.tagKeys(between, measurement), ["host"]);
  assert.deepEqual(index.tagKeys(before, measurement), ["host", "region"]);
  before.release();
  between.release();
});

test("SeriesIndex keeps tags of any length", async () => {
  const { index, shard, add } = await openIndex();
  const long = "x".repeat(60_000);
  const key = `${long}k`;
  const ids = add({ [key]: `${long}1` }, { [key]: `${long}2` }, { k: "\0".repeat(900) });
  const { tip } = shard;
  assert.deepEqual(index.tagKeys(tip, measurement), ["k", `${long}k`]);
  const values = groupTagEntries(index.tagValues(tip, measurement, `${long}k`)).map(
    ([value]) => value,
  );
  assert.deepEqual(values.toSorted(), [`${long}1`, `${long}2`]);
  const tag = { key: `${long}k`, value: `${long}2` };
  assert.deepEqual([...finishSteps(index.seriesWithTag(tip, measurement, tag))], [ids[1]]);
  assert.equal([...index.tagValues(tip, measurement, "k")][0]?.value, "\0".repeat(900));
});

test("SeriesIndex.removeSeries and removeMeasurement leave nothing behind", async () => {
  const { index, shard, add } = await openIndex();
  const ids = add({ host: "a", r: "x" }, { host: "b", r: "x" }, { host: "c", r: "y" });
  const gone = Uint32Array.from([ids[0] ?? 0, ids[2] ?? 0, 999]);
  const removed = shard.run((tx) => index.removeSeries(tx, measurement, gone));
  assert.equal(removed, 2);
  assert.equal(index.seriesCount(measurement), 1);
  assert.deepEqual([...finishSteps(index.seriesOf(shard.tip, measurement))], [ids[1]]);
  const values = groupTagEntries(index.tagValues(shard.tip, measurement, "r"));
  assert.deepEqual(
    values.map(([value]) => value),
    ["x"],
  );
  assert.equal(
    typeof index.lookUp(shard.tip, measurement, tagsOf({ host: "a", r: "x" })),
    "object",
  );
  add({ host: "d", r: "x" });
  const r = { key: "r", value: "x" };
  assert.deepEqual([...finishSteps(index.seriesWithTag(shard.tip, measurement, r))], [ids[1], 4]);
  shard.run((tx) => index.removeMeasurement(tx, measurement));
  // Only counters remain, and hashes that a later merge removes.
  const kinds = Array.from(shard.tip.range("Si", "Sj"), ([key]) => key.charCodeAt(2));
  assert.deepEqual([...new Set(kinds)], [0, 6]);
  assert.equal(index.seriesCount(measurement), 0);
});

test("SeriesIndex rolls back an undone operation, and reloads from its rows", async () => {
  const { index, shard, add } = await openIndex();
  add({ host: "a" });
  const before = formatRows(shard.tip);
  assert.throws(() => {
    shard.run((tx) => {
      create(index, tx, { host: "b" });
      index.flush(tx);
      throw new Error("undone");
    });
  }, /undone/);
  assert.equal(formatRows(shard.tip), before);
  assert.equal(index.seriesCount(measurement), 1);
  assert.deepEqual(add({ host: "b" }), [2]);
  const again = new SeriesIndex(shard.tip);
  assert.equal(again.seriesCount(measurement), 2);
  assert.equal(
    shard.run((tx) => create(again, tx, { host: "c" })),
    3,
  );
});

test("SeriesIndex lists a value with many series once", async () => {
  const { index, shard } = await openIndex();
  shard.run((tx) => {
    for (let i = 0; i < 40_000; i++) create(index, tx, { r: "x", i: `${i}` });
    create(index, tx, { r: "y" });
    index.flush(tx);
  });
  assert.deepEqual([...index.valuesOfStored(shard.tip, measurement, "r")], ["x", "y"]);
  const entries = index.tagValues(shard.tip, measurement, "r");
  const values = groupTagEntries(entries).map(([value, ids]) => [value, ids.length]);
  assert.deepEqual(values, [
    ["x", 40_000],
    ["y", 1],
  ]);
});

test("SeriesIndex reads many ids in steps, and pauses among deleted values", async () => {
  const { index, shard } = await openIndex();
  const count = 3 * IDS_PER_STEP;
  shard.run((tx) => {
    for (let i = 0; i < count; i++) create(index, tx, { r: "x", i: `${i}` });
    index.flush(tx);
  });
  const { tip } = shard;
  for (const read of [
    index.seriesOf(tip, measurement),
    index.seriesWithTag(tip, measurement, { key: "r", value: "x" }),
    seriesWithMatchingValue(index.tagValues(tip, measurement, "r"), () => true),
  ]) {
    const { result, steps } = runCountingSteps(read);
    assert.equal(result.length, count);
    assert.ok(steps > 3);
  }
  const one = index.seriesWithTag(tip, measurement, { key: "i", value: "7" });
  assert.deepEqual(runCountingSteps(one), { result: Uint32Array.of(8), steps: 1 });

  const gone = Uint32Array.from({ length: count - 1 }, (_, i) => i + 1);
  shard.run((tx) => index.removeSeries(tx, measurement, gone));
  const left = runCountingSteps(
    seriesWithMatchingValue(index.tagValues(tip, measurement, "i"), () => true),
  );
  assert.deepEqual([...left.result], [count]);
  assert.ok(left.steps >= count / 256);
});

test("removals during a purge cause another only if they leave enough tombstones", async () => {
  const { shard } = await openTestShard();
  let work: BackgroundWorkStep | undefined;
  const runWork = (step: BackgroundWorkStep) => new Promise<void>(() => (work = step));
  const index = new SeriesIndex(shard.tip, { runWork, goneMin: 5 });
  shard.run((tx) => {
    for (let n = 0; n < 100; n++) create(index, tx, { host: `h${n}` });
    index.flush(tx);
  });
  const remove = (first: number, length: number) => {
    const ids = Uint32Array.from({ length }, (_, n) => first + n);
    shard.run((tx) => index.removeSeries(tx, measurement, ids));
  };
  const tombstonesAfter = (first: number, during: number): number => {
    remove(first, 25);
    shard.run(must(work));
    remove(first + 25, during);
    while (shard.run(must(work)));
    return readSeriesTombstones(shard.tip, measurement).ids.length;
  };
  assert.deepEqual([tombstonesAfter(1, 2), tombstonesAfter(28, 20)], [2, 0]);
});
