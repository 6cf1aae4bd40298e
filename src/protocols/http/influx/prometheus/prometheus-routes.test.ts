/** Remote write and read, as Prometheus sends them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { influxServer } from "../../../../../test/support/influx-server.ts";
import { encodeBytesField } from "../../../../base/protobuf.ts";
import {
  readRequestCodec,
  readResponseCodec,
  timeSeriesCodec,
  writeRequestCodec,
} from "./messages.ts";
import { encodeSnappy, decompressSnappy } from "../../../../base/snappy.ts";
import { encodeStaleMarker } from "./stale-marker.ts";

const up = [
  { name: "__name__", value: "up" },
  { name: "job", value: "a b" },
];

test("Prometheus samples are stored as in 1.x and can be read back", async () => {
  const { server, post } = await influxServer();
  const samples = [1, NaN, 0.5].map((value, at) => ({ value, timestamp: 1000 * (at + 1) }));
  const nameless = { labels: [{ name: "x", value: "" }], samples: samples.slice(0, 1) };
  const request = writeRequestCodec.encode({ timeseries: [{ labels: up, samples }, nameless] });
  const write = "/api/v1/prom/write?db=db";
  const sent = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };
  assert.equal(await post(write, encodeSnappy(request), sent), "204 ");
  const rows = await post("/query?db=db&epoch=ms&q=SELECT%20*%20FROM%20up", "");
  assert.match(
    rows,
    /"__name__","job","value","value_nonfinite"\],"values":\[\[1000,"up","a b",1,null\],\[2000,"up","a b",null,"NaN"\],\[3000,/,
  );
  assert.match(await post("/query?db=db&q=SHOW%20SERIES", ""), /\["prom_metric_not_specified"\]/);

  const matchers = [{ type: 0, name: "__name__", value: "up" }];
  const query = readRequestCodec.encode({ queries: [{ from: 0, to: 2000, matchers }] });
  const read = await server.inject({
    method: "POST",
    url: "/api/v1/prom/read?db=db",
    body: encodeSnappy(query),
  });
  const timeseries = [{ labels: up, samples: samples.slice(0, 2) }];
  const answer = readResponseCodec.decode(
    decompressSnappy(read.rawPayload, 1000) ?? Buffer.alloc(0),
  );
  assert.deepEqual(answer, { results: [{ timeseries }] });
  await server.close();
});

test("remote write 2.0 stores samples and reports how many", async () => {
  const { server, post } = await influxServer();
  // Request { symbols, TimeSeries { labels_refs, samples, histograms } }
  const symbols = ["", "__name__", "up"].map((text) => encodeBytesField(4, text));
  const sample = encodeBytesField(2, Buffer.from("09000000000000f83f1001", "hex"));
  const series = [encodeBytesField(1, Buffer.from([1, 2])), sample];
  const write = async (histograms: readonly Buffer[], proto: string) => {
    const body = encodeSnappy(
      Buffer.concat([...symbols, encodeBytesField(5, Buffer.concat([...series, ...histograms]))]),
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
  const [status, count, error] = await write([encodeBytesField(3, "")], proto);
  assert.deepEqual([status, count], [400, "1"]);
  assert.match(String(error), /native histograms cannot be stored dropped=1/);
  assert.equal((await write([], "other"))[0], 415);
  const [mislabelled, , reason] = await write([], "prometheus.WriteRequest");
  assert.equal(mislabelled, 415);
  assert.match(String(reason), /must have proto=io.prometheus.write.v2.Request for a body/);
  await server.close();
});

test("staleness markers are stored and read back unchanged", async () => {
  const { server, post } = await influxServer();
  const sample = (value: number, timestamp: number): Buffer => {
    return timeSeriesCodec.encode({ labels: [], samples: [{ value, timestamp }] });
  };
  const series = (...samples: Buffer[]): Buffer => {
    const labels = timeSeriesCodec.encode({ labels: up, samples: [] });
    return encodeBytesField(1, Buffer.concat([labels, ...samples]));
  };
  const written = series(
    sample(1, 1000),
    encodeStaleMarker(2000),
    sample(NaN, 3000),
    sample(2, 4000),
  );
  assert.equal(await post("/api/v1/prom/write?db=db", encodeSnappy(written)), "204 ");
  const rows = await post("/query?db=db&epoch=ms&q=SELECT%20value,stale%20FROM%20up", "");
  assert.match(rows, /"values":\[\[1000,1,null\],\[2000,null,true\],\[4000,2,null\]\]/);
  const matchers = [{ type: 0, name: "__name__", value: "up" }];
  const query = readRequestCodec.encode({ queries: [{ from: 0, to: 9000, matchers }] });
  const url = "/api/v1/prom/read?db=db";
  const { rawPayload } = await server.inject({ method: "POST", url, body: encodeSnappy(query) });
  assert.deepEqual(decompressSnappy(rawPayload, 1000), encodeBytesField(1, written));
  await server.close();
});

test("malformed Prometheus requests are rejected", async () => {
  const { server, post } = await influxServer();
  const samples = [{ value: 1, timestamp: 1 }];
  const long = { labels: [{ name: "a", value: "x".repeat(1_000_000) }], samples };
  const query = { from: 0, to: 0, matchers: [] };
  const one = encodeSnappy(readRequestCodec.encode({ queries: [query] }));
  const two = encodeSnappy(readRequestCodec.encode({ queries: [query, query] }));
  const cases: readonly (readonly [string, Buffer, string])[] = [
    ["write", Buffer.alloc(0), "database is required"],
    ["write?db=db", Buffer.from("zzzz"), "snappy: corrupt input"],
    ["write?db=db", encodeSnappy(Buffer.from([0x0a, 5])), "it ends inside a field"],
    ["write?db=db", encodeSnappy(writeRequestCodec.encode({ timeseries: [long] })), "too long"],
    ["write?db=none", encodeSnappy(Buffer.alloc(0)), "database not found"],
    ["read?db=none", one, "database not found"],
    ["read?db=db", two, "one query at a time"],
  ];
  for (const [path, body, text] of cases) {
    const answer = await post(`/api/v1/prom/${path}`, body);
    assert.ok(/^4(?:0[04]|13)/.test(answer) && answer.includes(text), answer);
  }
  await server.close();
});

test("any label is stored, read, copied and deleted", async () => {
  const { server, post } = await influxServer();
  const ask = (q: string, params: object = {}): Promise<string> => {
    const query = new URLSearchParams({ db: "db", q, params: JSON.stringify(params) });
    return post(`/query?${query.toString()}`, "");
  };
  for (const text of ["C:\\", "a\nb", "a\r\0", '#,= "\\ ', "__proto__", "é😀"]) {
    const labels = [
      { name: "__name__", value: text },
      { name: `z${text}`, value: text },
    ];
    const timeseries = [{ labels, samples: [{ value: 1, timestamp: 1 }] }];
    const body = encodeSnappy(writeRequestCodec.encode({ timeseries }));
    assert.equal(await post("/api/v1/prom/write?db=db", body), "204 ");
    const names = { m: { identifier: text }, tag: { identifier: `z${text}` }, text };
    assert.match(await ask("SELECT * INTO copy FROM $m GROUP BY *", names), /Z",1\]\]/);
    assert.match(await ask("SELECT count(value) FROM copy WHERE $tag = $text", names), /Z",1\]\]/);
    const matchers = labels.map((label) => ({ ...label, type: 0 }));
    matchers.push({ type: 2, name: `z${text}`, value: ".+" });
    const query = encodeSnappy(
      readRequestCodec.encode({ queries: [{ from: 0, to: 2, matchers }] }),
    );
    const url = "/api/v1/prom/read?db=db";
    const read = await server.inject({ method: "POST", url, body: query });
    const answer = readResponseCodec.decode(
      decompressSnappy(read.rawPayload, 1000) ?? Buffer.alloc(0),
    );
    assert.deepEqual(answer, { results: [{ timeseries }] });
    await ask("DELETE WHERE $tag = $text", names);
    assert.doesNotMatch(await ask("SHOW SERIES"), /series/);
  }
  await server.close();
});

test("an invalid series does not affect the others, and every loss is reported", async () => {
  const { server, post, dropped } = await influxServer();
  const series = (name: string, value: number, ...more: Buffer[]): Buffer => {
    const labels = [...up, { name, value: "x" }];
    const samples = [{ value, timestamp: 1 }];
    return encodeBytesField(
      1,
      Buffer.concat([timeSeriesCodec.encode({ labels, samples }), ...more]),
    );
  };
  const foreign = encodeBytesField(
    1,
    Buffer.concat([encodeBytesField(1, "k"), encodeBytesField(2, Buffer.of(255))]),
  );
  const body = Buffer.concat([
    ...["", "job", "time"].map((name) => series(name, 1)),
    encodeBytesField(
      1,
      timeSeriesCodec.encode({ labels: up, samples: [{ value: 1, timestamp: 2 ** 53 }] }),
    ),
    series("foreign", 1, foreign),
    series("infinite", Infinity),
    series("extras", 1, encodeBytesField(3, ""), encodeBytesField(4, "")),
  ]);
  assert.match(await post("/api/v1/prom/write?db=db", encodeSnappy(body)), /^400 .* dropped=5"/);
  assert.match(await post("/query?db=db&q=SELECT+count(value)+FROM+up", ""), /Z",2\]\]/);
  const matchers = [{ type: 0, name: "time", value: "x" }];
  const query = encodeSnappy(readRequestCodec.encode({ queries: [{ from: 0, to: 2, matchers }] }));
  const read = await server.inject({ method: "POST", url: "/api/v1/prom/read?db=db", body: query });
  assert.deepEqual(decompressSnappy(read.rawPayload, 1000), encodeBytesField(1, series("time", 1)));
  assert.match(await post("/api/v1/prom/write?db=none", encodeSnappy(body)), /^404/);
  assert.deepEqual(Object.fromEntries(dropped.map(({ reason, count }) => [reason, count])), {
    invalid: 3,
    refused: 1,
    exemplar: 1,
    native_histogram: 1,
    request: 1,
  });
  await server.close();
});
