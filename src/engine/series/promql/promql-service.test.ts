import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

/** The times of `lines` are seconds. `query` returns each series as its labels and values. */
async function fixture(
  lines: readonly string[],
  limits: Parameters<typeof openQueryFixture>[2] = {},
) {
  const opened = await openQueryFixture(
    lines.map((line) => `${line}000000000`).join("\n"),
    undefined,
    limits,
  );
  const query = async (text: string, seconds = 10): Promise<string[]> => {
    const range = { start: seconds * 1000, end: seconds * 1000, stepMs: 0 };
    const result = await opened.queries.promql.evaluate({ text, database: "db", range });
    assert.ok("series" in result);
    return result.series.map(({ labels, values }) => {
      return `${labels.map((label) => label.join("=")).join()} ${values.join()}`.trim();
    });
  };
  return { ...opened, query };
}

test("PromqlService maps fields and tags to metrics and labels, in heads and blocks", async () => {
  const { query, models } = await fixture([
    'cpu,host=a idle=1i,note="x" 1',
    "cpu,host=a idle=3i 3",
    'cpu,host=a note="y" 4',
    "cpu_idle,host=a value=2 2",
    "cpu_idle,host=a,__name__=cpu_idle value=5 5",
    "gone value=1 1",
    'gone value_nonfinite="-Inf" 2',
    "gone stale=true 3",
    "a.b,c.d=e value=1 1",
    "sent.as,__name__=sent.as,c.d=e,service.name=s value=1 1",
    "svc,service.name=s,service.namespace=n,service.instance.id=i value=1 1",
    "svc,service.name=s,job=own value=2 1",
    "r.t count=4u,le_1=0u,le_3=4u,le_inf=4u 1",
    "d,otel.temporality=delta value=5 1",
    "d,otel.temporality=delta value=1 2",
  ]);
  const cases: Record<string, string[]> = {
    "cpu_idle[1m]": ["__name__=cpu_idle,host=a 1,2,3,5"],
    'cpu_note or cpu or cpu_idle{rack="1"} or gone or sent_as': [],
    "gone[1m]": ["__name__=gone 1,-Infinity"],
    'a_b{c_d="e"}': ["__name__=a_b,c_d=e 1"],
    '{"a.b","c.d"="e"}': ["__name__=a.b,c.d=e 1"],
    'sum by ("c.d") (a_b{c_d="e"})': ["c.d=e 1"],
    'a_b + on ("c.d") {"sent.as"}': ["c.d=e 2"],
    'sum by (x) (label_join(a_b, "x", "", "c.d"))': ["x=e 1"],
    '{"sent.as"}': ["__name__=sent.as,c.d=e,service.name=s 1"],
    'sum by (job, instance) (svc{job="n/s"})': ["instance=i,job=n/s 1"],
    'sum by (job) (svc{instance=""})': ["job=own 2"],
    "histogram_quantile(0.5, r_t_bucket)": ["2"],
    "increase(d[1m])": ["otel_temporality=delta 6"],
    "sum(rate(d[1m]))": ["0.1"],
  };
  for (const place of ["head", "blocks"]) {
    for (const [text, expected] of Object.entries(cases)) {
      assert.deepEqual(await query(text), expected, `${text} in ${place}`);
    }
    await models.points.seal();
  }
});

test("PromqlService reads all numeric types that a field has had", async () => {
  const { query } = await fixture(["m value=1i 1", 'm value="a" 1000000', "m value=2.5 2000000"]);
  assert.deepEqual(await query("m[1y]", 2_000_000), ["__name__=m 1,2.5"]);
});

test("PromqlService matches missing labels among many series", async () => {
  const tags = ["", ",k=a", ",k=b"];
  const { query } = await fixture(
    Array.from({ length: 2100 }, (_, i) => `m,i=${i}${tags[i % 3]} value=${10 ** (i % 3)} 1`),
  );
  const cases = {
    'k=""': 1,
    'k!=""': 110,
    'k!="a"': 101,
    'k=~"a|"': 11,
    'k!~"a|"': 100,
    'k="a"': 10,
  };
  for (const [matcher, sum] of Object.entries(cases)) {
    assert.deepEqual(await query(`sum(m{${matcher}}) / 700`), [`${sum}`], matcher);
  }
});

test("PromqlService applies the query limits, and releases what a failed query held", async () => {
  const lines = Array.from({ length: 500 }, (_, i) => `m,i=${i} value=1 1`);
  const cases = [
    [{ seriesMax: 9 }, /max-select-series/],
    [{ pointsMax: 9 }, /max-select-point/],
    [{ rowsMax: 9 }, /max-select-rows/],
    [{ memoryBytes: 50_000 }, /query-max-memory/],
  ] as const;
  for (const [limits, message] of cases) {
    const { query, queries } = await fixture(lines, limits);
    await assert.rejects(query("m"), message);
    assert.deepEqual(await query('sum(m{i="1"})'), ["1"]);
    assert.deepEqual(queries.registry.list(), []);
  }
});

test("PromqlService queries are listed, can be killed, and time out", async () => {
  const { queries, ask, clock } = await fixture(["m value=1 1"]);
  const request = { text: "sum(m)", database: "db", timeoutMs: 50 };
  const killed = queries.promql.query(request, () => [1, 2]);
  await killed.next();
  assert.match(await ask("SHOW QUERIES"), /\[1,"sum\(m\)","db"/);
  await ask("KILL QUERY 1");
  await assert.rejects(killed.next(), { code: "CLOSED" });
  const late = queries.promql.query(request, () => [1, 2]);
  await late.next();
  await clock.advance(50);
  assert.deepEqual(queries.registry.list(), []);
  await assert.rejects(late.next(), { code: "TIMEOUT" });
});

test("PromqlService refuses the buckets of an exponential histogram by name", async () => {
  const exponential = 'count=2u,scale=0i,positive_counts="[2]" 1';
  const { query } = await fixture([
    `a.b ${exponential}`,
    `c ${exponential}`,
    "c count=3u,le_inf=3u 2",
  ]);
  for (const name of ["a_b", "a_b_bucket"])
    await assert.rejects(query(`rate(${name}[1m])`), /native histograms are not supported/);
  assert.deepEqual(await query("sum(a_b_count) + sum(c_bucket)"), ["5"]);
});
