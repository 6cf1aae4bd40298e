/** Remote write and read, as Prometheus sends them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../../../test/support/influx-server.ts";
import { bytesField } from "../../../../base/protobuf.ts";
import { readRequest, readResponse, timeSeries, writeRequest } from "./messages.ts";
import { packSnappy, unpackSnappy } from "../../../../base/snappy.ts";
import { staleSample } from "./stale-marker.ts";

const up = [
  { name: "__name__", value: "up" },
  { name: "job", value: "a b" },
];

test("what Prometheus writes is stored as by 1.x, and read again", async () => {
  const { server, post } = await influxServer();
  const samples = [1, NaN, 0.5].map((value, at) => ({ value, timestamp: 1000 * (at + 1) }));
  const nameless = { labels: [{ name: "x", value: "" }], samples: samples.slice(0, 1) };
  const request = writeRequest.encode({ timeseries: [{ labels: up, samples }, nameless] });
  const write = "/api/v1/prom/write?db=db";
  const sent = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };
  assert.equal(await post(write, packSnappy(request), sent), "204 ");
  const rows = await post("/query?db=db&epoch=ms&q=SELECT%20*%20FROM%20up", "");
  assert.match(rows, /"__name__","job","value"\],"values":\[\[1000,"up","a b",1\],\[3000,/);
  assert.match(await post("/query?db=db&q=SHOW%20SERIES", ""), /\["prom_metric_not_specified"\]/);

  const matchers = [{ type: 0, name: "__name__", value: "up" }];
  const query = readRequest.encode({ queries: [{ from: 0, to: 2000, matchers }] });
  const read = await server.inject({
    method: "POST",
    url: "/api/v1/prom/read?db=db",
    body: packSnappy(query),
  });
  const timeseries = [{ labels: up, samples: samples.slice(0, 1) }];
  const answer = readResponse.decode(unpackSnappy(read.rawPayload, 1000) ?? Buffer.alloc(0));
  assert.deepEqual(answer, { results: [{ timeseries }] });
  await server.close();
});

test("remote write 2.0 is stored, and told what of it", async () => {
  const { server, post } = await influxServer();
  // Request { symbols, TimeSeries { labels_refs, samples, histograms } }
  const symbols = ["", "__name__", "up"].map((text) => bytesField(4, text));
  const sample = bytesField(2, Buffer.from("09000000000000f83f1001", "hex"));
  const series = [bytesField(1, Buffer.from([1, 2])), sample];
  const write = async (histograms: readonly Buffer[], proto: string) => {
    const body = packSnappy(
      Buffer.concat([...symbols, bytesField(5, Buffer.concat([...series, ...histograms]))]),
    );
    const type = `application/x-protobuf;proto=${proto}`;
    const headers = { "content-type": type, "content-encoding": "snappy" };
    const url = "/api/v1/prom/write?db=db";
    const answer = await server.inject({ method: "POST", url, body, headers });
    const count = answer.headers["x-prometheus-remote-write-samples-written"];
    return [answer.statusCode, count, answer.body];
  };
  const proto = "io.prometheus.write.v2.Request";
  assert.deepEqual(await write([], proto), [204, "1", ""]);
  assert.match(await post("/query?db=db&epoch=ms&q=SELECT+value+FROM+up", ""), /\[\[1,1.5\]\]/);
  const [status, count, error] = await write([bytesField(3, "")], proto);
  assert.deepEqual([status, count], [400, "1"]);
  assert.match(String(error), /native histograms cannot be stored dropped=1/);
  assert.equal((await write([], "other"))[0], 415);
  const [mislabelled, , reason] = await write([], "prometheus.WriteRequest");
  assert.equal(mislabelled, 415);
  assert.match(String(reason), /must have proto=io.prometheus.write.v2.Request for a body/);
  await server.close();
});

test("markers of series that have ended are stored, and read again as they were", async () => {
  const { server, post } = await influxServer();
  const sample = (value: number, timestamp: number): Buffer => {
    return timeSeries.encode({ labels: [], samples: [{ value, timestamp }] });
  };
  const series = (...samples: Buffer[]): Buffer => {
    const labels = timeSeries.encode({ labels: up, samples: [] });
    return bytesField(1, Buffer.concat([labels, ...samples]));
  };
  const written = series(sample(1, 1000), staleSample(2000), sample(NaN, 3000), sample(2, 4000));
  assert.equal(await post("/api/v1/prom/write?db=db", packSnappy(written)), "204 ");
  const rows = await post("/query?db=db&epoch=ms&q=SELECT%20value,stale%20FROM%20up", "");
  assert.match(rows, /"values":\[\[1000,1,null\],\[2000,null,true\],\[4000,2,null\]\]/);
  const matchers = [{ type: 0, name: "__name__", value: "up" }];
  const query = readRequest.encode({ queries: [{ from: 0, to: 9000, matchers }] });
  const url = "/api/v1/prom/read?db=db";
  const { rawPayload } = await server.inject({ method: "POST", url, body: packSnappy(query) });
  const read = series(sample(1, 1000), staleSample(2000), sample(2, 4000));
  assert.deepEqual(unpackSnappy(rawPayload, 1000), bytesField(1, read));
  await server.close();
});

test("what is no request of Prometheus is refused", async () => {
  const { server, post } = await influxServer();
  const long = { labels: [{ name: "a", value: "x".repeat(1_000_000) }], samples: [] };
  const query = { from: 0, to: 0, matchers: [] };
  const one = packSnappy(readRequest.encode({ queries: [query] }));
  const two = packSnappy(readRequest.encode({ queries: [query, query] }));
  const cases: readonly (readonly [string, Buffer, string])[] = [
    ["write", Buffer.alloc(0), "database is required"],
    ["write?db=db", Buffer.from("zzzz"), "snappy: corrupt input"],
    ["write?db=db", packSnappy(Buffer.from([0x0a, 5])), "it ends inside a field"],
    ["write?db=db", packSnappy(writeRequest.encode({ timeseries: [long] })), "of one series"],
    ["write?db=none", packSnappy(Buffer.alloc(0)), "database not found"],
    ["read?db=none", one, "database not found"],
    ["read?db=db", two, "one query at a time"],
  ];
  for (const [path, body, text] of cases) {
    const answer = await post(`/api/v1/prom/${path}`, body);
    assert.ok(/^4(?:0[04]|13)/.test(answer) && answer.includes(text), answer);
  }
  await server.close();
});
