import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { influxServer } from "../../../../../test/support/influx-server.ts";
import { encodeBytesField, encodeVarintField } from "../../../../base/protobuf.ts";

const json = { "content-type": "application/json" };
const protobuf = { "content-type": "application/x-protobuf" };
const timeUnixNano = "1700000000000000001";
const attribute = (key: string, value: object) => ({ key, value });

/** The resource is deliberately last, because JSON members may come in any order. */
function request(...metrics: readonly object[]): string {
  const resource = { attributes: [attribute("host", { stringValue: "a\\" })] };
  const scopeMetrics = [{ metrics, scope: { name: "lib" } }];
  return JSON.stringify({ resourceMetrics: [{ scopeMetrics, resource }] });
}

function metric(kind: string, ...points: readonly object[]): object {
  return { [kind]: { dataPoints: points.map((each) => ({ timeUnixNano, ...each })) }, name: kind };
}

async function otlpServer() {
  const parts = await influxServer();
  const csv = async (from: string, columns = "*::field"): Promise<string> => {
    const q = encodeURIComponent(`SELECT ${columns} FROM "${from}"`);
    const answer = await parts.post(`/query?db=otel&q=${q}`, "", { accept: "text/csv" });
    return answer.replace("200 name,tags,time,", "").replaceAll(`${from},,${timeUnixNano},`, "");
  };
  return { ...parts, csv };
}

test("/v1/metrics stores each kind of metric", async () => {
  const { server, post, csv } = await otlpServer();
  const list = { arrayValue: { values: [{ intValue: "1" }, { stringValue: "x" }] } };
  const attributes = [attribute("host", { boolValue: true }), attribute("list", list)];
  const body = request(
    metric("gauge", { asDouble: 1.5, attributes }),
    metric("sum", { asInt: "BIG" }),
    metric("histogram", { count: "3", sum: 4, bucketCounts: [1, "2"], explicit_bounds: [0.5] }),
    metric("exponentialHistogram", { count: 3, scale: -1, positive: { bucketCounts: [1, 2] } }),
    metric("summary", { count: 2, quantileValues: [{ quantile: 0.5, value: 7 }] }),
  ).replace('"BIG"', "9007199254740993");
  const headers = { ...json, "content-encoding": "gzip" };
  assert.equal(await post("/v1/metrics", gzipSync(body), headers), "200 {}\n");
  const tags = "host,list,otel.scope.name,outer.host";
  assert.equal(await csv("gauge", "*"), `${tags},value\ntrue,"[1,""x""]",lib,a\\,1.5\n`);
  assert.equal(await csv("sum"), "otel.exact_value,value\n9007199254740993,9007199254740993\n");
  assert.equal(await csv("histogram"), "count,le_0.5,le_inf,sum\n3,1,3,4\n");
  const some = "count,scale,positive_counts";
  assert.equal(await csv("exponentialHistogram", some), `${some}\n3,-1,"[1,2]"\n`);
  assert.equal(await csv("summary"), "count,quantile_0.5,sum\n2,7,0\n");
  await server.close();
});

test("/v1/metrics reports rejected points, and stores the others", async () => {
  const { server, post, csv, dropped } = await otlpServer();
  const named = { attributes: [attribute("time", { intValue: 1 })] };
  const body = request(
    metric("gauge", { asDouble: 3 }, {}, { asDouble: 1, ...named }, { asDouble: 2 }),
    metric("histogram", { bucketCounts: [1], explicitBounds: [1] }, { flags: 1, exemplars: [{}] }),
  );
  const answer = await post("/v1/metrics", body, json);
  assert.match(answer, /^200 \{"partialSuccess":\{"rejectedDataPoints":"4","errorMessage":"metric/);
  assert.deepEqual([await csv("gauge"), await csv("histogram")], ["value\n2\n", "stale\ntrue\n"]);
  assert.deepEqual(Object.fromEntries(dropped.map(({ reason, count }) => [reason, count])), {
    invalid: 2,
    exemplar: 1,
    refused: 2,
  });
  assert.match(await post("/v1/metrics", "{", json), /^400 \{"code":3,"message":"Body must be/);
  assert.match(await post("/v1/metrics?db=none", "{}", json), /^404 \{"code":5/);
  assert.match(await post("/v1/metrics", "{}", { "content-type": "text/plain" }), /^415 /);
  await server.close();
});

test("/v1/metrics accepts and returns protobuf", async () => {
  const { server, csv } = await otlpServer();
  const fixed = (field: number, value: bigint): Buffer => {
    return Buffer.of((field << 3) | 1, ...new Uint8Array(BigInt64Array.of(value).buffer));
  };
  const point = encodeBytesField(1, Buffer.concat([fixed(3, BigInt(timeUnixNano)), fixed(6, -5n)]));
  const sum = encodeBytesField(
    7,
    Buffer.concat([point, encodeBytesField(1, ""), encodeVarintField(2, 1)]),
  );
  const named = Buffer.concat([sum, encodeBytesField(1, "m")]);
  const body = encodeBytesField(1, encodeBytesField(2, encodeBytesField(2, named)));
  const sent = { method: "POST", url: "/v1/metrics", headers: protobuf } as const;
  const answer = await server.inject({ ...sent, body });
  const message = encodeBytesField(2, 'metric "m": a data point has no timeUnixNano');
  assert.deepEqual(
    answer.rawPayload,
    encodeBytesField(1, Buffer.concat([encodeVarintField(1, 1), message])),
  );
  assert.equal(answer.headers["content-type"], protobuf["content-type"]);
  assert.equal(await csv("m", "*"), "otel.temporality,value\ndelta,-5\n");
  assert.equal((await server.inject({ ...sent, body: body.subarray(0, -1) })).statusCode, 400);
  await server.close();
});

test("/v1/metrics stores a metric that sends integers, floats and NaN", async () => {
  const { server, post } = await otlpServer();
  const values = [{ asInt: 0 }, { asDouble: 0.25 }, { asInt: 2 }, { asDouble: "NaN" }];
  const points = values.map((value, at) => ({ ...value, timeUnixNano: at + 1 }));
  // The second week has its own shard group, in which the field also starts as an integer.
  const later = points.map((point) => ({ ...point, timeUnixNano: point.timeUnixNano + 1e15 }));
  const mixed = points.flatMap((point, at) => [point, later[at] ?? {}]);
  for (const bodies of [[mixed], mixed.map((point) => [point])]) {
    await post("/query?q=DROP+DATABASE+otel", "");
    for (const body of bodies) {
      assert.equal(await post("/v1/metrics", request(metric("gauge", ...body)), json), "200 {}\n");
    }
    const rows = await post("/query?db=otel&epoch=s&q=SELECT+*::field+FROM+gauge", "");
    const week = (s: number) => `[${s},0,null],[${s},0.25,null],[${s},2,null],[${s},null,"NaN"]`;
    assert.ok(rows.includes(`[${week(0)},${week(1e6)}]`), rows);
  }
  await server.close();
});

test("/v1/metrics keeps all deltas with one end time, and stores a retry once", async () => {
  const { server, post } = await otlpServer();
  const send = async (...points: readonly object[]): Promise<void> => {
    const dataPoints = points.map((each) => ({ timeUnixNano, ...each }));
    const body = request({ name: "d", sum: { aggregationTemporality: 1, dataPoints } });
    assert.equal(await post("/v1/metrics", body, json), "200 {}\n");
  };
  for (let round = 0; round < 2; round++) {
    await send({ asInt: 1 }, { asInt: 1 }, { asInt: 10, startTimeUnixNano: 5 });
    await Promise.all([6, 7].map((startTimeUnixNano) => send({ asInt: 10, startTimeUnixNano })));
    await send({ asDouble: 0.5 });
    await send({ asInt: 1, timeUnixNano: String(BigInt(timeUnixNano) + 1n) });
    const total = await post("/query?db=otel&q=SELECT+sum(value),count(value)+FROM+d", "");
    assert.match(total, /Z",33.5,7\]\]/);
  }
  await server.close();
});

test("a data point replaces an earlier one of its request as a whole", async () => {
  const { server, post, csv } = await otlpServer();
  const histogram = (bound: number) => ({
    count: 1,
    explicitBounds: [bound],
    bucketCounts: [1, 0],
  });
  const body = request(
    metric("gauge", { asDouble: 1.5 }, { asDouble: "NaN" }),
    metric("histogram", histogram(1), histogram(2)),
  );
  assert.match(await post("/v1/metrics", body, json), /"rejectedDataPoints":"2"/);
  assert.equal(await csv("gauge"), "value_nonfinite\nNaN\n");
  assert.equal(await csv("histogram"), "count,le_2,le_inf\n1,1,1\n");
  await server.close();
});

test("a data point replaces the point of an earlier request as a whole", async () => {
  const { server, post, csv } = await otlpServer();
  const send = async (gauge: object, bound: number): Promise<string[]> => {
    const histogram = { count: 1, explicitBounds: [bound], bucketCounts: [1, 0] };
    const body = request(metric("gauge", gauge), metric("histogram", histogram));
    assert.equal(await post("/v1/metrics", body, json), "200 {}\n");
    const tables = [await csv("gauge"), await csv("histogram")];
    return tables.map((table) => table.split("\n")[1] ?? "");
  };
  await send({ asDouble: 1.5 }, 1);
  assert.deepEqual(await send({ asDouble: "NaN" }, 2), [",NaN", "1,,1,1"]);
  assert.deepEqual(await send({ asDouble: "NaN" }, 2), [",NaN", "1,,1,1"]);
  assert.deepEqual(await send({ flags: 1 }, 1), ["true,,", "1,1,,1"]);
  assert.deepEqual(await send({ asDouble: 2 }, 1), [",2,", "1,1,,1"]);
  await server.close();
});

test("a gauge and a histogram with one name in one request share their point", async () => {
  const { server, post, csv } = await otlpServer();
  const histogram = { ...metric("histogram", { count: 2 }), name: "gauge" };
  const body = request(metric("gauge", { asDouble: 1.5 }), histogram);
  assert.equal(await post("/v1/metrics", body, json), "200 {}\n");
  assert.equal(await csv("gauge"), "count,value\n2,1.5\n");
  await server.close();
});
