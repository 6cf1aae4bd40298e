/**
 * Sends points again with other fields, and compares the targets of continuous queries with a
 * model. Some queries share a target point, and some read the results of others.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards, START_SECONDS } from "../../../../test/support/sharded-series.ts";
import { reportSeedOnFailure, rounds, seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";

type Fields = Readonly<Record<string, number | undefined>>;

const SECOND = START_SECONDS - 60;
const hosts = ["a", "b", "c", "d"];
const queries = [
  "* INTO whole FROM p GROUP BY *",
  "* INTO other FROM q GROUP BY *",
  "* INTO again FROM whole GROUP BY *",
  "v, w INTO shared FROM p GROUP BY *",
  "v AS x, w AS y INTO shared FROM q WHERE v > 3 GROUP BY *",
  "sum(v) AS v, sum(w) AS w INTO sums FROM p GROUP BY time(10s), *",
  "sum(v) AS x INTO nested FROM (SELECT v FROM shared GROUP BY *) GROUP BY time(10s), *",
];

/** The expected point of each target, given the points of a host in `p` and `q`. */
function targetsOf(p: Fields, q: Fields): Record<string, Fields> {
  const high = (q["v"] ?? 0) > 3 ? { x: q["v"], y: q["w"] } : {};
  const shared = { ...p, ...high };
  return { whole: p, other: q, again: p, shared, sums: p, nested: { x: p["v"] } };
}

async function check(series: SeriesShards, model: ReadonlyMap<string, Fields>): Promise<void> {
  const columns = ["v", "w", "x", "y"];
  for (const name of Object.keys(targetsOf({}, {}))) {
    const expected = hosts.flatMap((host) => {
      const targets = targetsOf(model.get(`p${host}`) ?? {}, model.get(`q${host}`) ?? {});
      const cells = columns.map((column) => targets[name]?.[column] ?? "-");
      return cells.every((cell) => cell === "-") ? [] : [[host, SECOND, ...cells].join(" ")];
    });
    const rows = await series.ask(`SELECT ${columns.join()} FROM ${name} GROUP BY *`);
    assert.deepEqual(rows, expected, `${name} has [${rows.join()}], expected [${expected.join()}]`);
  }
}

/** Waits until no query has lagged for two seconds, so that a chain has also reached its end. */
async function catchUp(series: SeriesShards): Promise<void> {
  for (let seconds = 0, idle = 0; idle < 2; seconds++) {
    await series.all.time.advance(1000);
    const states = await series.ask("SHOW STANDING QUERIES");
    idle = states.every((state) => state.endsWith(" 0s -")) ? idle + 1 : 0;
    assert.ok(seconds < 60, states.join("\n"));
  }
}

async function run(series: SeriesShards, random: SeededRandom): Promise<void> {
  const below = (end: number): number => Math.floor(random.next() * end);
  const { time } = series.all;
  for (const [at, select] of queries.entries()) {
    const text = `CREATE CONTINUOUS QUERY q${at} ON db BEGIN SELECT ${select} END`;
    assert.deepEqual(await series.ask(text), []);
  }
  // After the first scheduled run, all points of the test are late.
  await time.advance(11_000);
  const model = new Map<string, Fields>();
  for (let round = 0; round < rounds(3, 20); round++) {
    const writes: Promise<unknown>[] = [];
    for (let step = 0; step < 24; step++) {
      const [name, host] = [below(2) === 0 ? "p" : "q", hosts[below(hosts.length)]];
      const [v, w] = [below(10), below(10)];
      const fields = [{ v }, { w }, { v, w }][below(3)] as Fields;
      model.set(`${name}${host}`, fields);
      const text = Object.entries(fields).map(([field, value]) => `${field}=${value}`);
      const lines = Buffer.from(`${name},host=${host} ${text.join()} ${SECOND}`);
      const request = { database: "db", precision: "s", lines, replacesPoints: true };
      writes.push(series.engine.seriesWrites.write(request));
      if (below(3) === 0) await time.advance(below(3));
    }
    await series.all.until(Promise.all(writes));
    await catchUp(series);
    await check(series, model);
  }
}

for (const count of [1, 3]) {
  test(`continuous queries follow replaced points (shards: ${count})`, async (t) => {
    for (const seed of seeds(1, 20)) {
      await reportSeedOnFailure(seed, async () => {
        await run(await SeriesShards.start(t, { count }), new SeededRandom(seed));
      });
    }
  });
}
