import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { influxServer as serve } from "../../../../test/support/influx-server.ts";

function error(status: number, text: string): string {
  return `${status} ${JSON.stringify({ error: text })}\n`;
}

test("POST /write responds like InfluxDB 1.x", async () => {
  const { server, post } = await serve();
  const long = Buffer.alloc(25_000_001);
  const cases: readonly (readonly [string, string | Buffer, string])[] = [
    ["/write?db=db", "m v=1 1", "204 "],
    ["/write?db=db&precision=s&consistency=all&rp=autogen", "m v=1 1\n", "204 "],
    ["/write?db=db", "", "204 "],
    ["/write", "m v=1", error(400, "database is required")],
    ["/write?db=x", "m v=1", error(404, 'database not found: "x"')],
    ["/write?db=db&rp=x", "m v=1", error(500, "retention policy not found: x")],
    [
      "/write?db=db&precision=sec",
      "m v=1 1",
      error(400, 'invalid precision "sec" (use n, u, ms, s, m or h)'),
    ],
    ["/write?db=db&consistency=x", "m v=1", error(400, "invalid consistency level")],
    ["/write?db=db", "m v=<1", `400 {"error":"unable to parse 'm v=\\u003c1': invalid boolean"}\n`],
    ["/write?db=db", long, error(413, "Request Entity Too Large")],
    ["/api/v2/write?bucket=db/autogen&precision=ms", "m v=1 1", "204 "],
    ["/api/v2/write?bucket=db", "m v=1 1", "204 "],
    [
      "/api/v2/write?bucket=",
      "m v=1",
      error(404, 'bucket name "" is missing a slash; not in "database/retention-policy" format'),
    ],
    [
      "/api/v2/write?bucket=db&precision=h",
      "m v=1",
      error(400, 'invalid precision "h" (use ns, us, ms or s)'),
    ],
  ];
  for (const [url, body, expected] of cases) assert.equal(await post(url, body), expected);
  await server.close();
});

test("POST /write names a field that has two types in a new shard, then drops points", async () => {
  const { server, post } = await serve();
  const field = 'input field "v" on measurement "b" is type';
  const detail = `${field} float and type string`;
  const lines = 'a v=2 2\nb v=1 2\nb v="x" 3';
  const whole = `400 ${JSON.stringify({ error: "field type conflict", detail })}\n`;
  assert.equal(await post("/write?db=db", lines), whole);
  const reason = `field type conflict: ${field} string, already exists as type float`;
  const partial = error(400, `partial write: ${reason} dropped=1`);
  assert.equal(await post("/write?db=db", lines), partial);
  await server.close();
});

test("POST /db/{db}/series takes JSON as 0.8 did", async () => {
  const { server, post } = await serve();
  const body = '[{"name":"old","columns":["time","v"],"points":[[1,2.5]]}]';
  assert.equal(await post("/db/db/series?time_precision=s", body), "200 ");
  const refusal = 'Body must be JSON: line 1, column 1 has unexpected "x"';
  assert.equal(await post("/db/db/series", "x"), error(400, refusal));
  assert.equal(await post("/db/x/series", body), error(404, 'database not found: "x"'));
  const found = await post("/query?db=db&epoch=s&q=SELECT+*+FROM+old", "");
  assert.match(found, /"values":\[\[1,2\.5\]\]/);
  await server.close();
});

test("POST /write accepts any content type and compressed bodies", async () => {
  const { server, post } = await serve();
  const url = "/write?db=db";
  const gzip = { "content-encoding": "gzip" };
  for (const type of ["text/plain; charset=utf-8", "application/octet-stream", "a/b"]) {
    assert.equal(await post(url, "m v=1 1", { "content-type": type }), "204 ");
  }
  assert.equal(await post(url, gzipSync("m v=1 1"), gzip), "204 ");
  assert.equal(await post(url, gzipSync("m v=1 1"), { "content-encoding": "X-GZIP" }), "204 ");
  assert.equal(await post(url, gzipSync("m v=1 1")), "204 ");
  const deflate = await post(url, "m v=1 1", { "content-encoding": "deflate" });
  assert.equal(deflate, error(415, "Content-Encoding must be gzip: got deflate"));
  const fault = error(400, "unable to parse 'm v=x': invalid boolean");
  assert.equal(await post(url, gzipSync("m v=x"), gzip), fault);
  assert.equal(await post(url, "no gzip at all", gzip), error(400, "gzip: invalid header"));
  const torn = gzipSync("m v=1").subarray(0, 15);
  assert.equal(await post(url, torn, gzip), error(400, "unexpected EOF"));
  await server.close();
});
