import assert from "node:assert/strict";
import { test } from "node:test";
import { executeSelect } from "./execute-select.ts";
import { parseQuery } from "./parse.ts";
import type { SelectContext } from "./result.ts";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { selectCases, selectTestData } from "../../test/support/influxql/select-cases.ts";
import {
  testSelectContext,
  runQuery,
  testLimits,
} from "../../test/support/influxql/select-testing.ts";

const data = new MemorySelectData();
data.addPolicy("db", "autogen");
data.write("db", "autogen", selectTestData().join("\n"));

/** Runs a query over the test data and returns its result. */
function run(text: string, changes: Partial<SelectContext> = {}): Promise<string[]> {
  return runQuery(text, { ...testSelectContext(data), ...changes });
}

for (const [query = "", ...lines] of selectCases) {
  test(`executeSelect answers ${query}`, async () => {
    assert.deepEqual(await run(query), lines);
    // Lower the buffer limit to simulate very many series, which hold either all points or one.
    assert.deepEqual(await run(query, { fewSeries: 0 }), lines);
    assert.deepEqual(await run(query, { fewSeries: 0, pagedValues: 1 }), lines);
  });
}

test("executeSelect refuses too many windows before it reads", async () => {
  const refused = /^error: max-select-buckets limit exceeded: \(\d+\/100000\)$/;
  const [bounded] = await run("select mean(u) from cpu where time >= 0 group by time(1ns)");
  assert.match(bounded ?? "", refused);
  const [unbounded] = await run("select mean(u) from cpu group by time(1ns)");
  assert.match(unbounded ?? "", refused);
  const few = await run("select mean(u) from cpu where host = 'c' group by time(1s) fill(none)");
  assert.equal(few.length, 15);
});

test("executeSelect enforces the limits on series and points", async () => {
  assert.deepEqual(await run("select u from cpu", { limits: { ...testLimits, seriesMax: 2 } }), [
    "error: max-select-series limit exceeded: (3/2)",
  ]);
  const tight = { limits: { ...testLimits, pointsMax: 20 } };
  const [error] = await run("select mean(u) from cpu", tight);
  assert.match(error ?? "", /^error: max-select-point limit exceeed: \(\d+\/20\)$/);
});

test("executeSelect splits long series into chunks", async () => {
  const [statement] = parseQuery("select u from cpu where host = 'a'");
  assert.ok(statement?.kind === "select");
  const sizes: number[] = [];
  const small = { ...testSelectContext(data), limits: { ...testLimits, chunkRows: 15 } };
  for await (const { rows, isPartial } of executeSelect(statement, small)) {
    sizes.push(rows.length);
    assert.equal(isPartial, sizes.length < 3);
  }
  assert.deepEqual(sizes, [15, 15, 10]);
});

test("executeSelect pauses and ends when it is cancelled", async () => {
  const controller = new AbortController();
  let now = 0;
  const changes = {
    signal: controller.signal,
    clock: () => (now += 10),
    pause: () => {
      controller.abort(new Error("query interrupted"));
      return Promise.resolve();
    },
  };
  const lines = await run("select mean(u) from cpu, mem group by *", changes);
  assert.equal(lines.at(-1), "error: query interrupted");
});

test("executeSelect orders points of equal time as InfluxDB does", async () => {
  const tied = new MemorySelectData();
  tied.addPolicy("db", "autogen");
  const line = (host: string, i: number): string => `m,h=${host} f=${i},s="${9 - i}" 1000000000`;
  tied.write("db", "autogen", ["a", "b", "c", "d", "e"].map(line).join("\n"));
  const order = async (text: string): Promise<string> => {
    const [, ...rows] = await runQuery(text, testSelectContext(tied));
    return rows.map((row) => row.split(" ")[1]).join(" ");
  };
  // Ties are ordered by the first string column or, without one, by the heap order of the cursors.
  assert.equal(await order("select f from m"), "0 4 3 2 1");
  assert.equal(await order("select f from m order by time desc"), "4 0 1 2 3");
  assert.equal(await order("select s from m"), "5 6 7 8 9");
  assert.equal(await order("select h, s from m"), "a b c d e");
});

test("executeSelect gives warnings only for an empty result", async () => {
  const told = async (text: string): Promise<string[]> => {
    const warnings: string[] = [];
    await run(text, { warn: (message) => void warnings.push(message) });
    return warnings;
  };
  assert.deepEqual(await told("select u from nosuch"), ["there is no measurement nosuch"]);
  assert.deepEqual(await told("select nosuch from cpu"), ["there is no field or tag nosuch"]);
  assert.deepEqual(await told('select u from cpu where host = "a"'), [
    "there is no field or tag a; text stands in single quotes: 'a'",
  ]);
  assert.deepEqual(await told("select u from cpu where time in ('2026-12-20')"), [
    "time can only be compared by =, <, <=, >, >= or BETWEEN; " +
      "use a statement for each span of time",
  ]);
  assert.deepEqual(await told("select u from cpu where time > 1700000001s"), [
    "the range of time lies in the future",
  ]);
  assert.deepEqual(await told("select mean(u), mean(nosuch) from cpu"), []);
});

test("executeSelect supports HAVING, ORDER BY a column, IN, BETWEEN and NOT", async () => {
  const having = "select mean(u) from cpu group by host having mean(u) > 49";
  assert.equal((await run(having)).filter((line) => line.startsWith("cpu")).length, 2);
  const sorted = await run("select u from cpu where host = 'a' order by u desc limit 2");
  const [first = 0, second = 0] = sorted.slice(1).map((line) => Number(line.split(" ")[1]));
  assert.ok(first > second && first > 95);
  const hosts = await run("select count(u) from cpu group by host order by host desc");
  assert.deepEqual(
    hosts.filter((text) => text.startsWith("cpu")).map((text) => text.slice(9, 10)),
    ["c", "b", "a"],
  );
  const condition = "host in ('a', 'c') and u between 0 and 50";
  const inside = await run(`select count(u) from cpu where ${condition}`);
  assert.equal(inside[1]?.split(" ").length, 2);
  assert.deepEqual(
    await run("select count(u) from cpu where not host = 'a'"),
    await run("select count(u) from cpu where host != 'a'"),
  );
});

test("executeSelect groups by months, and by weeks from Thursday or a named day", async () => {
  const months = "select count(v) from old where time >= '1969-11-01' and time < '1970-03-01'";
  assert.deepEqual(await run(`${months} group by time(1mo) fill(none)`), [
    "old: time, count",
    "-2678400 1",
    "0 1",
  ]);
  const weeks: readonly (readonly [string, string])[] = [
    ["1w", "2020-09-10"],
    ["1w, monday", "2020-09-07"],
    ["1w, Sunday", "2020-09-13"],
  ];
  for (const [week, start] of weeks) {
    const select = `select count(u) from cpu where host = 'a' group by time(${week}) fill(none)`;
    for (const [zone, hours] of [
      ["UTC", "00:00Z"],
      ["Europe/Paris", "00:00+02:00"],
    ] as const) {
      const [, row] = await run(`${select} tz('${zone}')`);
      assert.equal(row, `${Date.parse(`${start}T${hours}`) / 1000} 40`);
    }
  }
  const days = "select count(u) from cpu where time > 0 group by time(1d, monday)";
  assert.deepEqual(await run(days), [
    "error: time dimension offset monday requires an interval of weeks",
  ]);
});

test("executeSelect returns the bins of histogram() next to the counts", async () => {
  const bins = new MemorySelectData();
  bins.addPolicy("db", "autogen");
  const lines = [1, 5, 12, 13, 99].map((v, i) => `m,h=${i % 2 ? "a" : "b"} v=${v} ${i}000000000`);
  bins.write("db", "autogen", lines.join("\n"));
  const ask = (text: string): Promise<string[]> => runQuery(text, testSelectContext(bins));
  assert.deepEqual(await ask("select histogram(v, 10) from m"), [
    "m: time, bucket_start, count",
    "0 0 2",
    "0 10 2",
    "0 90 1",
  ]);
  const grouped = "select histogram(v, 10) as n from m where time >= 0 and time < 6s";
  assert.deepEqual(await ask(`${grouped} group by time(3s), h`), [
    "m{h=a}: time, bucket_start, n",
    "0 0 1",
    "3 10 1",
    "m{h=b}: time, bucket_start, n",
    "0 0 1",
    "0 10 1",
    "3 90 1",
  ]);
  const inner = "(select histogram(v, 10, 5, 90) from m)";
  assert.deepEqual(await ask(`select count, bucket_start from ${inner} where bucket_start > 4`), [
    "m: time, count, bucket_start",
    "0 3 5",
  ]);
  const share = "select histogram(v, 10) * 100 / 5 as share from m having share > 20";
  assert.deepEqual(await ask(share), ["m: time, bucket_start, share", "0 0 40", "0 10 40"]);
  const alone = "cannot be combined with other functions or fields";
  assert.deepEqual(await ask("select histogram(v, 10), max(v) from m"), [
    `error: aggregate function histogram() ${alone}`,
  ]);
});
