/** Tests the methods, response formats and errors of /query. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { decode } from "@msgpack/msgpack";
import { influxServer } from "../../../../test/support/influx-server.ts";
import { until } from "../../../../test/support/until.ts";

async function serve(): Promise<Awaited<ReturnType<typeof influxServer>>["server"]> {
  const { server, post } = await influxServer();
  await post("/write?db=db", 'm,h=a v=1.5,s="x,y" 1500000000\nm,h=b v=2 2000000000');
  return server;
}

const select = `/query?db=db&q=${encodeURIComponent("SELECT v, s FROM m GROUP BY h")}`;

test("/query returns JSON, pretty JSON, chunks, CSV and MessagePack", async () => {
  const server = await serve();
  const get = async (url: string, accept = ""): Promise<string> => {
    const { body } = await server.inject({ method: "GET", url, headers: { accept } });
    return body;
  };
  const table = (tag: string, row: string): string =>
    `{"name":"m","tags":{"h":"${tag}"},"columns":["time","v","s"],"values":[${row}]}`;
  const a = table("a", '["1970-01-01T00:00:01.5Z",1.5,"x,y"]');
  const b = table("b", '["1970-01-01T00:00:02Z",2,null]');
  assert.equal(await get(select), `{"results":[{"statement_id":0,"series":[${a},${b}]}]}\n`);
  assert.match(await get(`${select}&pretty=true`), /^\{\n {4}"results": \[\n {8}\{\n/);
  const chunks = (await get(`${select}&chunked=true`)).trim().split("\n");
  assert.deepEqual(chunks, [
    `{"results":[{"statement_id":0,"series":[${a}],"partial":true}]}`,
    `{"results":[{"statement_id":0,"series":[${b}]}]}`,
  ]);
  assert.equal(
    await get(select, "text/csv"),
    'name,tags,time,v,s\nm,h=a,1500000000,1.5,"x,y"\nm,h=b,2000000000,2,\n',
  );
  assert.match(await get(`${select}&epoch=ms`), /\[1500,1\.5,/);
  await server.close();
});

test("/query returns MessagePack and compresses with gzip", async () => {
  const server = await serve();
  const url = `${select}&epoch=s`;
  const headers = { accept: "application/x-msgpack", "accept-encoding": "gzip" };
  const { rawPayload, headers: told } = await server.inject({ method: "GET", url, headers });
  assert.equal(told["content-encoding"], "gzip");
  assert.deepEqual(decode(gunzipSync(rawPayload)), {
    results: [
      {
        statement_id: 0,
        series: [
          { name: "m", tags: { h: "a" }, columns: ["time", "v", "s"], values: [[1, 1.5, "x,y"]] },
          { name: "m", tags: { h: "b" }, columns: ["time", "v", "s"], values: [[2, 2, null]] },
        ],
      },
    ],
  });
  await server.close();
});

test("/query counts rows as held in memory when it buffers the response", async () => {
  const { server, post } = await influxServer({ memoryBytes: 2 ** 21 });
  const lines = Array.from({ length: 30_000 }, (_, i) => `m v=${i} ${i}`).join("\n");
  assert.equal(await post("/write?db=db", lines), "204 ");
  const url = "/query?db=db&q=SELECT+v+FROM+m";
  const rows: readonly (readonly [more: string, accept: string, isTooMuch: boolean])[] = [
    ["", "application/json", false],
    ["&pretty=true&chunked=true", "application/json", false],
    ["&pretty=true", "text/csv", false],
    ["&pretty=true", "application/json", true],
    ["", "application/x-msgpack", true],
  ];
  for (const [more, accept, isTooMuch] of rows) {
    const { body } = await server.inject({ url: url + more, headers: { accept } });
    assert.equal(body.includes("query-max-memory"), isTooMuch, `${more} ${accept}`);
  }
  await server.close();
});

test("/query rejects invalid queries with the messages of 1.x", async () => {
  const server = await serve();
  const cases: readonly (readonly [string, number, string])[] = [
    ["/query", 400, 'missing required parameter "q"'],
    ["/query?q=SHOW", 400, "error parsing query: found EOF, expected CONTINUOUS"],
    ["/query?q=SHOW%20USERS&params=x", 400, "error parsing query parameters: "],
  ];
  for (const [url, status, text] of cases) {
    const { statusCode, body, headers } = await server.inject({ method: "GET", url });
    assert.equal(statusCode, status);
    assert.ok((JSON.parse(body) as { error: string }).error.startsWith(text), body);
    assert.ok(String(headers["x-influxdb-error"]).startsWith(text));
  }
  assert.equal((await server.inject({ method: "HEAD", url: "/query" })).statusCode, 405);
  await server.close();
});

test("/query with async=true responds with 204 and then runs the statement", async () => {
  const { server, post } = await influxServer();
  assert.equal(await post("/query?async=true&q=CREATE%20DATABASE%20x", ""), "204 ");
  const names = async (): Promise<string> => (await post("/query?q=SHOW%20DATABASES", "")) ?? "";
  await until(async () => (await names()).includes('["x"]'), { explain: names });
  await server.close();
});

test("/api/v2/query points 2.x clients to /query", async () => {
  const { server, post } = await influxServer();
  assert.match(await post("/api/v2/query?org=o", "{}"), /^403 .*"Flux .*InfluxQL at \/query"/);
  await server.close();
});
