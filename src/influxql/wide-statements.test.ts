import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { runQuery, testSelectContext } from "../../test/support/influxql/select-testing.ts";
import { openLibrary } from "../../test/support/library-database.ts";
import { EventLoopPacer } from "./select/plan/pacer.ts";

function repeat(count: number, separator: string, item: (at: number) => string): string {
  return Array.from({ length: count }, (_, at) => item(at)).join(separator);
}

test("a wide statement has more pauses than a narrow one with the same result", async (t) => {
  const db = (await openLibrary(t)).series("db");
  await db.createDatabase();
  await db.write(repeat(4000, "\n", (at) => `m v=${at % 997}.1${at % 3 ? ",w=1" : ""} ${at}`));
  await db.write(repeat(60, "\n", (at) => `n,h=h${at} v=1 1`));
  t.mock.method(EventLoopPacer.prototype, "isDue", () => true);
  const { mock } = t.mock.method(EventLoopPacer.prototype, "pause", async () => {});
  const run = async (query: string) => {
    mock.resetCalls();
    return { result: await db.query(query), pauses: mock.callCount() };
  };
  const fields = `w = 1 and v in (${repeat(900, ",", (at) => `${at}.1`)})`;
  const tags = (count: number) => repeat(count, " or ", (at) => `h = 'h${at}'`);
  const cases = [
    ["sum(v) from m", fields, "w = 1 and v < 900", 3],
    ["v from m", fields, "w = 1 and v < 900", 3],
    // One pause for each further lookup, and some between the series.
    ["sum(v) from n", tags(260), tags(60), 210],
  ] as const;
  for (const [query, wideCondition, narrowCondition, least] of cases) {
    const wide = await run(`select ${query} where ${wideCondition}`);
    const narrow = await run(`select ${query} where ${narrowCondition}`);
    assert.deepEqual(wide.result, narrow.result);
    assert.ok(wide.pauses - narrow.pauses >= least, `${query}: ${wide.pauses}, ${narrow.pauses}`);
  }
});

async function runPausing(query: string, fewSeries = 1) {
  const data = new MemorySelectData();
  data.addPolicy("db", "autogen");
  data.write(
    "db",
    "autogen",
    repeat(200, "\n", (at) => `m v=${at} ${at}`),
  );
  let now = 0;
  let pauses = 0;
  const pause = async (): Promise<void> => void pauses++;
  const context = { ...testSelectContext(data), clock: () => (now += 10), pause, fewSeries };
  assert.deepEqual(await runQuery(query, context), await runQuery(query, testSelectContext(data)));
  return pauses;
}

test("executeSelect pauses between batches without a matching point", async () => {
  for (const columns of ["v", "count(v)", "first(v)"]) {
    for (const fewSeries of [0, 1]) {
      const pauses = await runPausing(`select ${columns} from m where v > 197`, fewSeries);
      assert.ok(pauses >= 35, `${columns}: ${pauses} pauses`);
    }
  }
});

test("executeSelect pauses while many functions take one batch", async () => {
  const pauses = await runPausing(
    `select ${repeat(64, ",", (at) => `percentile(v, ${at})`)} from m`,
  );
  assert.ok(pauses >= 200, `${pauses} pauses`);
});
