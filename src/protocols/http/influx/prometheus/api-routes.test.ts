import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { influxServer } from "../../../../../test/support/influx-server.ts";

/** `ask` sends a request as GET and as a form, and returns the common status and body. */
async function api(t: TestContext, lines: readonly string[]) {
  const { server, post, access } = await influxServer();
  t.after(() => server.close());
  assert.equal(await post("/write?db=db&precision=s", lines.join("\n")), "204 ");
  const ask = async (request: string, headers = {}): Promise<string> => {
    const url = `/prometheus/db/api/v1/${encodeURI(request).replaceAll("+", "%2B")}`;
    const { statusCode, body } = await server.inject({ url, headers });
    const [path = "", form = ""] = url.split("?");
    const type = { "content-type": "application/x-www-form-urlencoded" };
    assert.equal(await post(path, form, { ...type, ...headers }), `${statusCode} ${body}`);
    return `${statusCode} ${body}`.replace(/^200 \{"status":"success","data":(.*)\}$/, "$1");
  };
  return { ask, post, access };
}

const truncated = ',"warnings":["results truncated due to limit"]';
const result = (type: string, items: string) => `{"resultType":"${type}","result":[${items}]}`;

test("the Prometheus API formats results as Prometheus does", async (t) => {
  const { ask } = await api(t, ["m,k=a value=1e-7 1", "m,k=a value=-0 2", "m,k=b value=1e21 2"]);
  const a = '{"metric":{"__name__":"m","k":"a"},"values":[[1,"1e-07"],[2,"-0"]]}';
  const b = '{"metric":{"__name__":"m","k":"b"},"values":[[2,"1e+21"]]}';
  const cases = {
    "query?query=1+1&time=4": result("scalar", '4,"2"'),
    "query?query=1e-7&time=1970-01-01T01:00:04.5+01:00": result("scalar", '4.5,"0.0000001"'),
    "query?query='a'&time=4": result("string", '4,"a"'),
    "query?query=vector(1/0)&time=4.5": result("vector", '{"metric":{},"value":[4.500,"+Inf"]}'),
    "query?query=m&time=9&lookback_delta=5s": result("vector", ""),
    "query?query=m[1m]&time=9": result("matrix", `${a},${b}`),
    "query_range?query=m&start=0&end=2&step=1s&limit=1": result("matrix", a) + truncated,
    "query_range?query=0/0&start=1&end=1&step=1": result(
      "matrix",
      '{"metric":{},"values":[[1,"NaN"]]}',
    ),
    metadata: "{}",
    query_exemplars: "[]",
  };
  for (const [request, expected] of Object.entries(cases))
    assert.equal(await ask(request), expected);
  const values = Array.from({ length: 11_001 }, (_, at) => [at, `${at}`]);
  const long = await ask("query_range?query=time()&start=0&end=11000&step=1");
  assert.equal(long, result("matrix", JSON.stringify({ metric: {}, values })));
});

test("the Prometheus API lists the labels of series that have samples in the range", async (t) => {
  const { ask } = await api(t, ["m,k=b x=1 1", "m,k=a y=1 5", "m,k=a x=1 6", "n,p.q=c value=1 9"]);
  const cases = {
    labels: '["__name__","k","p_q"]',
    "labels?start=7": '["__name__","p_q"]',
    "label/__name__/values": '["m_x","m_y","n"]',
    "label/k/values?match[]=m_y": '["a"]',
    "label/k/values?end=4": '["b"]',
    "label/k/values?limit=1": `["a"]${truncated}`,
    "label/p_q/values": '["c"]',
    "label/U__p_2e_q/values": '["c"]',
    'series?match[]={k="a"}&match[]=m_y&match[]=n&start=6':
      '[{"__name__":"m_x","k":"a"},{"__name__":"n","p_q":"c"}]',
  };
  for (const [request, expected] of Object.entries(cases))
    assert.equal(await ask(request), expected, request);
});

test("the Prometheus API names the invalid parameter, and the type of each error", async (t) => {
  const { ask, post } = await api(t, ["m x=1,y=2 1"]);
  const cases = {
    query: "query",
    "query?query=rate(m)": "query",
    "query?query=m&time=soon": "time",
    "query?query=m&timeout=-1": "timeout",
    "query?query=m&limit=-1": "limit",
    "query_range?query=m": "start",
    "query_range?query=m&start=2&end=1&step=1": "end",
    "query_range?query=m&start=0&end=1&step=0": "step",
    "query_range?query=m&start=0&end=11001&step=1": "step",
    "query_range?query=m[1m]&start=0&end=1&step=1": "query",
    series: "match[]",
    "labels?match[]={}": "match[]",
  };
  for (const [request, name] of Object.entries(cases)) {
    const answer = await ask(request);
    const start = `400 {"status":"error","errorType":"bad_data","error":"invalid parameter \\"${name}\\"`;
    assert.ok(answer.startsWith(start), `${request}: ${answer}`);
  }
  assert.match(await ask('query?query=abs({__name__=~"m.*"})&time=1'), /^422 .*"execution"/);
  assert.match(await post("/prometheus/none/api/v1/query?query=1", ""), /^404 .*"not_found"/);
});

test("the Prometheus API hides the measurements outside the pattern of an API key", async (t) => {
  const { ask, post, access } = await api(t, ["cpu idle=1 1", "cpu_idle,secret=s value=2 1"]);
  const created = await post(
    `/query?q=${encodeURIComponent("CREATE API KEY k ON db FOR READ SERIES /^cpu$/")}`,
    "",
  );
  await post("/query?q=CREATE+USER+a+WITH+PASSWORD+'p'+WITH+ALL+PRIVILEGES", "");
  access.requireCredentials();
  const key = {
    authorization: `Bearer ${/"([\w-]{20,})"/.exec(created)?.[1] ?? assert.fail(created)}`,
  };
  assert.equal(
    await ask("query?query=scalar(sum(cpu_idle))&time=1", key),
    result("scalar", '1,"1"'),
  );
  assert.equal(await ask("labels", key), '["__name__"]');
  assert.equal(await ask("label/secret/values", key), "[]");
  assert.equal(await ask('series?match[]={secret="s"}', key), "[]");
  assert.match(await ask("labels"), /^401/);
  assert.match(await post("/prometheus/other/api/v1/labels", "", key), /^403/);
});
