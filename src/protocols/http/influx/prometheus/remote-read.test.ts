import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { influxServer } from "../../../../../test/support/influx-server.ts";
import { decompressSnappy, encodeSnappy } from "../../../../base/snappy.ts";
import { readRequestCodec, readResponseCodec, writeRequestCodec } from "./messages.ts";

/** `read` takes matchers such as `job!=a`, and returns each series as its label values and samples. */
async function reader(t: TestContext, lines: readonly string[]) {
  const { server, post, access } = await influxServer();
  t.after(() => server.close());
  assert.equal(await post("/write?db=db&precision=ms", lines.join("\n")), "204 ");
  const labelNames = new Set<string>();
  const read = async (texts: readonly string[], headers = {}): Promise<string[] | number> => {
    const matchers = texts.map((text) => {
      const [name = "", operator = "", value = ""] = text.split(/(!=|=~|!~|=|<)/);
      return { name, value, type: ["=", "!=", "=~", "!~", "<"].indexOf(operator) };
    });
    const body = encodeSnappy(
      readRequestCodec.encode({ queries: [{ from: -5, to: 9, matchers }] }),
    );
    const url = "/api/v1/prom/read?db=db";
    const { statusCode, rawPayload } = await server.inject({ method: "POST", url, body, headers });
    if (statusCode !== 200) return statusCode;
    const { results } = readResponseCodec.decode(decompressSnappy(rawPayload, 1e6) ?? rawPayload);
    return (results[0]?.timeseries ?? []).map(({ labels, samples }) => {
      for (const { name } of labels) labelNames.add(name);
      return `${labels.map(({ value }) => value).join()} ${samples.map(({ value }) => value).join()}`;
    });
  };
  return { read, post, access, labelNames };
}

test("remote read names the fields of line protocol, and matches these names", async (t) => {
  const { read } = await reader(t, [
    "temp,path=/a value=1 1",
    "temp,path=it's value=2 1",
    'cpu idle=3i,note="x" 1',
    "cpu idle=5i 3",
    "cpu_idle value=4 2",
    "rt count=2u,le_0.5=1u,le_inf=2u,quantile_0.9=7 1",
  ]);
  assert.deepEqual(await read(["__name__=temp", "path!~/a|b"]), ["temp,it's 2"]);
  assert.deepEqual(await read(["__name__=~te.*", "path!=it's"]), ["temp,/a 1"]);
  assert.deepEqual(await read(["__name__!=temp", "__name__!~rt.*"]), ["cpu_idle 3,4,5"]);
  assert.deepEqual(await read(["__name__=cpu_idle"]), ["cpu_idle 3,4,5"]);
  assert.deepEqual(await read(["__name__=temp", "__name__=rt"]), []);
  assert.deepEqual(await read(["__name__=~emp"]), []);
  assert.deepEqual(await read(["__name__=rt_bucket", "le!=0.5"]), ["rt_bucket,+Inf 2"]);
  assert.deepEqual(await read(["quantile=0.9"]), ["rt,0.9 7"]);
  assert.equal(await read(["a<b"]), 400);
  assert.equal(await read(["__name__=~("]), 400);
});

test("NaN and infinities of remote write are read back", async (t) => {
  const { read, post } = await reader(t, ["other value=1"]);
  const samples = [NaN, Infinity, -Infinity].map((value, timestamp) => ({ value, timestamp }));
  const timeseries = [{ labels: [{ name: "__name__", value: "m" }], samples }];
  await post("/api/v1/prom/write?db=db", encodeSnappy(writeRequestCodec.encode({ timeseries })));
  assert.deepEqual(await read(["__name__=m"]), ["m NaN,Infinity,-Infinity"]);
});

test("remote read applies the pattern of an API key to the measurements", async (t) => {
  const { read, post, access } = await reader(t, [
    "cpu idle=1 1",
    "cpu_idle value=2 2",
    "secret value=3 1",
  ]);
  const q = encodeURIComponent("CREATE API KEY k ON db FOR READ SERIES /^cpu$/");
  const created = await post(`/query?q=${q}`, "");
  await post("/query?q=CREATE+USER+a+WITH+PASSWORD+'p'+WITH+ALL+PRIVILEGES", "");
  access.requireCredentials();
  const key = {
    authorization: `Bearer ${/"([\w-]{20,})"/.exec(created)?.[1] ?? assert.fail(created)}`,
  };
  assert.deepEqual(await read(["__name__=cpu_idle"], key), ["cpu_idle 1"]);
  assert.equal(await read(["__name__=secret"], key), 403);
  assert.equal(await read(["__name__=~.+"], key), 403);
});

test("Prometheus 2 gets and matches names with underscores, and other clients the stored names", async (t) => {
  const { read, labelNames } = await reader(t, [
    "http.time,otel.scope=a value=1,p-9=2 1",
    "http.time,otel.scope=b value=3 1",
    "5xx,a.b=1,a_b=2 value=4 1",
    "5xx,a.b=1 value=5 1",
  ]);
  const old = (...texts: string[]) => read(texts, { "user-agent": "Prometheus/2.42.0" });
  assert.deepEqual(await old("__name__=http_time", "otel_scope=b"), ["http_time,b 3"]);
  assert.deepEqual(await old("__name__=http_time", "otel_scope!~b|"), ["http_time,a 1"]);
  assert.deepEqual(await old("__name__=http_time_p_9", "otel_scope=a"), ["http_time_p_9,a 2"]);
  assert.deepEqual(await old("__name__=_5xx", "a_b=1"), ["_5xx,1 5"]);
  assert.deepEqual(await old("a_b=1;2"), ["_5xx,1;2 4"]);
  assert.deepEqual([...labelNames], ["__name__", "otel_scope", "a_b"]);
  const headers = { "user-agent": "Prometheus/3.1.0" };
  assert.deepEqual(await read(["__name__=http.time", "otel.scope=b"], headers), ["http.time,b 3"]);
});

test("remote read has one sample per millisecond, and no label __time__", async (t) => {
  const { read, post } = await reader(t, ["m,__time__=t value=1 1"]);
  await post("/write?db=db", "m,__time__=t value=2 1000100\nm,__time__=t value=3 2000000");
  assert.deepEqual(await read(["time=t"]), ["m,t 2,3"]);
  assert.deepEqual(await read(["__time__=t"]), []);
  assert.deepEqual(await read(["__time__!=t"]), ["m,t 2,3"]);
});

test("a sample of remote write replaces the one with the same time", async (t) => {
  const { read, post } = await reader(t, ["other value=1"]);
  for (const value of [1, 2, NaN, NaN, 3, Infinity]) {
    const labels = [{ name: "__name__", value: "m" }];
    const timeseries = [{ labels, samples: [{ value, timestamp: 1 }] }];
    const body = encodeSnappy(writeRequestCodec.encode({ timeseries }));
    assert.equal(await post("/api/v1/prom/write?db=db", body), "204 ");
    assert.deepEqual(await read(["__name__=m"]), [`m ${value}`]);
    const rows = await post("/query?db=db&epoch=ms&q=SELECT+value,value_nonfinite+FROM+m", "");
    assert.match(rows, Number.isFinite(value) ? /\[\[1,\d,null\]\]/ : /\[\[1,null,"/);
  }
});

test("remote read adds up the deltas of one millisecond, also of the last one", async (t) => {
  const { read, post } = await reader(t, ["other value=1"]);
  const lines = [
    "d value=1,otel.start_time=1u 1000000",
    "d value=2 1000001",
    "d value=4 1000002",
    "d stale=true 1000003",
    "d value=1 2000000",
    'd value_nonfinite="+Inf" 2000001',
    "d value=8 9000000",
    "d value=16 9000001",
    "h count=1u,sum=2,le_inf=1u,min=2,max=9,scale=3i 1000000",
    "h count=2u,sum=8,le_inf=2u,min=3,max=5,scale=1i 1000001",
  ].map((line) => line.replace(" ", ",otel.temporality=delta "));
  assert.equal(await post("/write?db=db", lines.join("\n")), "204 ");
  assert.deepEqual(await read(["__name__=d"]), ["d,delta 7,Infinity,24"]);
  const expected = { count: 3, sum: 10, min: 2, max: 9, scale: 1 };
  for (const [field, value] of Object.entries(expected)) {
    assert.deepEqual(await read([`__name__=h_${field}`]), [`h_${field},delta ${value}`]);
  }
  assert.deepEqual(await read(["__name__=h_bucket"]), ["h_bucket,+Inf,delta 3"]);
});
