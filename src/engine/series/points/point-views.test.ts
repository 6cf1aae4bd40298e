import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { selectCases, selectTestData } from "../../../../test/support/influxql/select-cases.ts";
import { testSelectContext, runQuery } from "../../../../test/support/influxql/select-testing.ts";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { reportSeedOnFailure, rounds, seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import type { ShardPointReader } from "../../../influxql/shard-point-reader.ts";
import type { SelectContext } from "../../../influxql/result.ts";
import { createPacingContext } from "../../../influxql/select/plan/pacer.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { openSelectSnapshot } from "../state/select-snapshot.ts";
import { TagCache } from "../state/storage-data-source.ts";

/**
 * Imitates a query over very many series, which buffers either all points of a series or only one.
 */
const ways: readonly Partial<SelectContext>[] = [
  { fewSeries: 0 },
  { fewSeries: 0, pagedValues: 1 },
];

/** The first body is sealed into blocks, the others stay in memory. */
async function opened(t: TestContext, count: number, bodies: readonly string[]) {
  const series = await SeriesShards.start(t, { count });
  const { all, engine } = series;
  const { seriesModels: models, shardParts } = engine;
  for (const [at, body] of bodies.entries()) {
    assert.equal((await series.write(body, "n")).message, undefined);
    if (at === 0) await all.until(models.points.seal());
  }
  const parts = { shard: shardParts.shard, models, tags: new TagCache(models.index) };
  const open = await all.until(
    Promise.resolve(openSelectSnapshot(parts, createPacingContext(all.time))),
  );
  assert.equal(open.shards !== undefined, count > 1);
  const context = { ...testSelectContext(open.data), shards: open.shards };
  const run = (text: string, way: Partial<SelectContext> = {}): Promise<string[]> => {
    return all.until(runQuery(text, { ...context, ...way }), 0);
  };
  return { run, shards: open.shards };
}

test("the views of three shards answer the cases of SELECT as one shard does", async (t) => {
  const lines = selectTestData();
  const bodies = [0, 1].map((rest) => lines.filter((_, at) => at % 2 === rest).join("\n"));
  const one = await opened(t, 1, bodies);
  const three = await opened(t, 3, bodies);
  for (const [at, [text = ""]] of selectCases.entries()) {
    const expected = await one.run(text);
    for (const way of [{}, must(ways[at % 2])]) {
      assert.deepEqual(await three.run(text, way), expected, text);
    }
  }
});

/** Values are quarters, so that sums do not depend on their order. */
function randomBodies(random: SeededRandom): string[] {
  const line = (host: number, second: number): string => {
    const fields = [
      `f=${random.below(80) / 4}`,
      `i=${random.below(9) - 4}i`,
      `s="${"abc"[random.below(3)]}"`,
      `b=${random.below(2) === 0}`,
    ].filter((_, at) => at === second % 2 || random.below(3) > 0);
    const name = host % 4 === 3 ? "n" : "m";
    return `${name},host=h${host % 9},zone=z${host % 2} ${fields} ${second}000000000`;
  };
  const some = (count: number): string[] => {
    // The points span two storage windows.
    return Array.from({ length: count }, () => line(random.below(18), 345_300 + random.below(600)));
  };
  // The points fill more than one page.
  const long = Array.from({ length: 1_300 }, (_, at) => line(0, 345_000 + at));
  return [[...long, ...some(300)].join("\n"), some(200).join("\n")];
}

const mergeable = `count(f) count(s) sum(f) sum(i) mean(f) min(f) max(i) first(f) last(s) first(b)
  spread(f) stddev(f) count(distinct(i))`.split(/\s+/);
const others = `median(f) mode(i) percentile(f,75) integral(f) count(*) max(*)`.split(" ");
const alone = `distinct(i) top(f,3) bottom(i,2) top(f,host,2) top(i,2),host,s max(f),host,i
  last(i),* sample(f,2) derivative(f) difference(i) elapsed(s) moving_average(f,3) histogram(f,4)
  cumulative_sum(i) derivative(mean(f)) non_negative_difference(max(i)) holt_winters(max(f),2,0)
  * f f,s,host f*2+i abs(i) mean(f)+max(i) i::float`.split(/\s+/);
const conditions = [
  "f > 10",
  "host = 'h0'",
  "host =~ /[1-5]/",
  "s = 'a' or zone = 'z1'",
  "b = true and i < 0",
];

function randomQuery(random: SeededRandom): string {
  const pick = (list: readonly string[]): string => must(list[random.below(list.length)]);
  const maybe = (...list: string[]): string => (random.below(2) === 0 ? pick(list) : "");
  const calls = Array.from({ length: 1 + random.below(3) }, () => pick([...mergeable, ...others]));
  const join = random.below(8) === 0 ? `m ${pick(["inner", "left", "full"])} join n on zone` : "";
  const joined = ['"m.f" - "n.f"', 'count("m.f"), max("n.i")', "*"];
  const fields = join === "" ? maybe(...alone) || calls.join(", ") : pick(joined);
  const source = maybe(
    "m, n",
    "/./",
    "m merge n",
    "(select * from m)",
    "(select max(f) as f, sum(i) as i from m group by time(20s), host)",
    "(select f, i from m where i > 0 group by * limit 5), n",
  );
  const from = 345_250 + random.below(400);
  const where = [`time >= ${from}s and time < ${from + random.below(500)}s`, maybe(...conditions)];
  const window = /\(/.test(fields) ? maybe("time(1m)", "time(45s, 7s)") : "";
  const group = [window, maybe("host", "zone", "*")].filter(Boolean).join(", ");
  const kept = where.slice(window === "" && random.below(4) === 0 ? 1 : 0).filter(Boolean);
  return [
    `select ${fields} from ${join || source || "m"}`,
    kept.length > 0 ? `where (${kept.join(") and (")})` : "",
    group && `group by ${group}`,
    window && maybe("fill(none)", "fill(previous)", "fill(linear)", "fill(0)"),
    maybe("order by time desc"),
    maybe("limit 1", "limit 7 offset 2", "limit 3 slimit 2 soffset 1"),
  ].join(" ");
}

for (const seed of seeds(1, 30)) {
  test(`the views of several shards answer random queries as one does, seed ${seed}`, (t) => {
    return reportSeedOnFailure(seed, async () => {
      const random = new SeededRandom(seed);
      const bodies = randomBodies(random);
      const one = await opened(t, 1, bodies);
      const many = await opened(t, 2 + (seed % 3), bodies);
      let answered = 0;
      let asked = 0;
      for (; asked < rounds(100, 300); asked++) {
        const text = randomQuery(random);
        const way = random.below(2) === 0 ? {} : { fewSeries: 0, pagedValues: 2_000 };
        const expected = await one.run(text);
        if (expected.length > 1) answered++;
        assert.deepEqual(await many.run(text, way), expected, text);
      }
      assert.ok(answered > asked / 2, `${answered} of ${asked} have rows`);
    });
  });
}

test("for aggregates, shards send only the selected points", async (t) => {
  const { run, shards } = await opened(t, 3, randomBodies(new SeededRandom(1)));
  const { shardOf, fold } = must(shards);
  for (const call of [...mergeable, "top(f, 2)", "top(f, 1), host"]) {
    let sent = 0;
    const counting: ShardPointReader = {
      shardOf,
      scan: () => assert.fail(`${call} has fetched points`),
      fold: async (shard, request) => {
        const results = await fold(shard, request);
        for (const [, points] of results.flatMap(({ chosen }) => chosen))
          sent += points.offsets.length;
        return results;
      },
    };
    // Use one time window, because without GROUP BY time, first() and last() fetch a few points of
    // each series.
    const where = "f >= 1 and time >= 0 and time < 10d";
    const text = `select ${call} from m where ${where} group by time(10d), zone`;
    const lines = await run(text, { shards: counting });
    assert.ok(lines.length >= 4, String(lines));
    // Each of 3 shards sends points for each of 2 groups. The field i has 9 distinct values.
    const each = /^(?:sum|mean|stddev|spread|count\(.\))/.test(call)
      ? 0
      : call.includes("distinct")
        ? 9
        : 2;
    assert.ok(sent <= 6 * each, `${call} has sent ${sent}`);
  }
});
