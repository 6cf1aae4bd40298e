import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../../src/engine/open/open.ts";
import { SeededRandom } from "../../../src/ports/seeded-random.ts";
import { substringRegex, quoteIdentifier, quoteLiteral } from "../../text/quoting.ts";
import { ResultAccumulator, chartLinesOf, SERIES_MAX } from "./result-accumulator.ts";
import {
  isPromql,
  errorPosition,
  expandVariables,
  hasSecret,
  isDestructive,
  isReadOnlyQuery,
  timeRangeBounds,
  chooseStepInterval,
  tokensOf,
} from "./statement.ts";
import { seeds } from "../../../test/support/torture.ts";

test("only a single read-only statement may run from a link", () => {
  assert.ok(
    ["select v from m;", " SHOW MEASUREMENTS", "EXPLAIN SELECT a / 2 FROM m"].every(
      isReadOnlyQuery,
    ),
  );
  const changing = [
    "DROP DATABASE d",
    "SELECT v INTO n FROM m",
    "SELECT 1into n FROM m",
    "SELECT v FROM /'/; DROP DATABASE d --'",
    "/* SELECT */ DELETE FROM m",
  ];
  assert.deepEqual(changing.filter(isReadOnlyQuery), []);
  assert.deepEqual(
    ["SHOW USERS; drop user a", "SELECT \"drop\" FROM m WHERE a = 'delete'"].map(isDestructive),
    [true, false],
  );
  assert.ok(hasSecret("SET PASSWORD FOR a = 'b'") && hasSecret("DESTINATIONS ALL 'http://a:b@c'"));
});

test("variables are replaced outside strings, and error positions map back to the input", () => {
  const typed = "SELECT '$range' FROM m WHERE $range\nGROUP BY time($step) LIMTI 5";
  const query = expandVariables(
    typed,
    new Map([
      ["$range", "time > 1234567890ms"],
      ["$step", "1m"],
    ]),
  );
  assert.equal(
    query.text,
    "SELECT '$range' FROM m WHERE time > 1234567890ms\nGROUP BY time(1m) LIMTI 5",
  );
  assert.equal(
    errorPosition("found LIMTI, expected ; at line 2, char 19", query),
    typed.indexOf("LIMTI"),
  );
  assert.deepEqual(
    [chooseStepInterval(3_600_000, 400), chooseStepInterval(7 * 864e5, 400)],
    ["10s", "30m"],
  );
});

test("any name is quoted correctly, and any text can be tokenized", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const series = db.series("d");
  await series.createDatabase();
  const parts = ["'", '"', "\\a", "/", ".", "*", "(", ";", "--", "$step", " ", "ü", "A"];
  for (const seed of seeds(60)) {
    const random = new SeededRandom(seed);
    const picked = Array.from({ length: 4 }, () => parts[random.below(parts.length)]);
    const name = `m${picked.join("")}${seed}`;
    await series.write([{ measurement: name, tags: { t: name }, fields: { v: seed } }]);
    const text = `SELECT v FROM ${quoteIdentifier(name)} WHERE t = ${quoteLiteral(name)}`;
    const [found] = await series.query(expandVariables(text, new Map([["$step", "1m"]])).text);
    const [listed] = await series.query(
      `SHOW MEASUREMENTS WITH MEASUREMENT =~ ${substringRegex(name)}`,
    );
    assert.deepEqual(
      [found?.rows[0]?.["v"], listed?.rows[0]?.["name"]],
      [seed, name],
      `seed ${seed}`,
    );
    assert.ok(
      tokensOf(name).every((token) => name.startsWith(token.text, token.from)),
      `seed ${seed}`,
    );
  }
});

test("a result is assembled from chunks and truncated after 50 series", () => {
  const answer = new ResultAccumulator();
  const part = (host: number, time: number) => ({
    series: [
      { name: "m", tags: { host: `${host}` }, columns: ["time", "v"], values: [[time, time]] },
    ],
  });
  for (const time of [1, 2]) for (let host = 0; host < 60; host++) answer.add(part(host, time));
  assert.deepEqual([answer.series.length, answer.rows, answer.cut], [SERIES_MAX, 100, "series"]);
  answer.update(
    {
      series: [
        {
          name: "m",
          tags: { host: "0" },
          columns: ["time", "v"],
          values: [
            [2, 9],
            [3, 3],
          ],
        },
      ],
    },
    { from: 2, hasWindows: true },
  );
  assert.deepEqual(chartLinesOf(answer.series)[0], {
    label: "m host=0 v",
    times: [2, 3],
    values: [9, 3],
  });
  answer.update(part(0, 3), { from: 2, hasWindows: false });
  assert.deepEqual(
    answer.series[0]?.values.map(([time]) => time),
    [2, 3, 3],
  );
});

test("a line is downsampled to 1,000 points and keeps its spikes", () => {
  const values = Array.from({ length: 50_001 }, (_, time) => [
    time,
    time === 31_337 ? 99 : time % 2,
    "text",
  ]);
  const lines = chartLinesOf([{ columns: ["time", "v", "s"], values }]);
  assert.deepEqual(
    lines.map((line) => [line.times.length <= 1000, line.values.includes(99)]),
    [[true, true]],
  );
});

test("a relative time range ends now, wherever its last point is", () => {
  const now = 1e9;
  const hour = 3_600_000;
  const cases = [
    ["$range", [5, 7]],
    ["time > now() - 1h", [now - hour, now]],
    ['"time">=NOW()-1d+2h AND a < 5', [now - 22 * hour, now]],
    ["time > now() - 2h AND time <= now() - 1h", [now - 2 * hour, now - hour]],
    ["time > now() - 1h AND time < '2030-01-01'", [now - hour]],
    ["time > '2020-01-01' AND time < '2021-01-01'", []],
    ["a = 'time > now() - 1h' -- $range", []],
  ] as const;
  for (const [where, ends] of cases)
    assert.deepEqual(
      timeRangeBounds(`SELECT v FROM m WHERE ${where}`, { from: 5, to: 7, now }),
      ends,
    );
});

test("isPromql() leaves every statement of InfluxQL to InfluxQL, also a misspelled one", () => {
  const promql = [
    "up",
    "select_total",
    'drop{a="b"}',
    "sum by (a) (b)",
    "a * b",
    "a offset 5m",
    "-1",
  ];
  const influxql = [
    "",
    " show users",
    "SELECT*FROM a",
    "SELCT * FROM a",
    "DORP DATABASE a",
    "-- a\nDROP USER b",
  ];
  assert.deepEqual([...promql, ...influxql].filter(isPromql), promql);
});
