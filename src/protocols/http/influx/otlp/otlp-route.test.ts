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
  assert.equal(await csv("sum"), "value\n9007199254740993\n");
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
    metric("gauge", { asDouble: "NaN" }, {}, { asDouble: 1, ...named }, { asDouble: 2 }),
    metric("histogram", { bucketCounts: [1], explicitBounds: [1] }, { flags: 1, exemplars: [{}] }),
  );
  const answer = await post("/v1/metrics", body, json);
  assert.match(answer, /^200 \{"partialSuccess":\{"rejectedDataPoints":"4","errorMessage":"metric/);
  assert.deepEqual([await csv("gauge"), await csv("histogram")], ["value\n2\n", "stale\ntrue\n"]);
  assert.deepEqual(Object.fromEntries(dropped.map(({ reason, count }) => [reason, count])), {
    not_finite: 1,
    invalid: 2,
    exemplar: 1,
    refused: 1,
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
