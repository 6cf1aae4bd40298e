import assert from "node:assert/strict";
import { test } from "node:test";
import fastify from "fastify";
import { influxServer as serve } from "../../../../test/support/influx-server.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { productVersion } from "../../../base/product-version.ts";
import type { InfluxRoute } from "./influx-route.ts";
import { ClientRequestCounter } from "./client-request-counter.ts";
import { serveInflux } from "./serve-influx.ts";

test("responses have the headers of 1.x, and unsupported methods get its 405", async () => {
  const { server } = await serve();
  const ask = (method: "GET" | "HEAD" | "OPTIONS" | "POST", url: string) => {
    return server.inject({ method, url, headers: { "x-request-id": "r1", origin: "http://x" } });
  };
  const ping = await ask("GET", "/ping");
  assert.equal(ping.statusCode, 204);
  assert.equal(ping.headers["x-influxdb-version"], "1.8.10");
  assert.equal(ping.headers["x-cronosdb-version"], productVersion);
  assert.equal(ping.headers["request-id"], "r1");
  assert.equal(ping.headers["access-control-allow-origin"], "http://x");
  assert.equal((await ask("HEAD", "/ping")).statusCode, 204);
  assert.equal((await ask("GET", "/ping?verbose=true")).body, '{"version":"1.8.10"}\n');
  const get = await ask("GET", "/write?db=db");
  assert.deepEqual([get.statusCode, get.headers.allow], [405, "OPTIONS, POST"]);
  assert.equal(get.body, "Method Not Allowed\n");
  assert.equal((await ask("OPTIONS", "/write")).statusCode, 200);
  const failed = await ask("POST", "/write?db=%C3%A9");
  assert.equal(failed.headers["x-influxdb-error"], 'database not found: " "');
  await server.close();
});

test("any Content-Type is accepted, and forms are parsed", async () => {
  const { server, post } = await serve();
  const form = "application/x-www-form-urlencoded";
  for (const type of ["", "foo", "text", "binary", "a b/c", "; x=1", "text/plain", form]) {
    const headers = { "content-type": type };
    assert.equal(await post("/write?db=db", "m v=1 1", headers), "204 ", type);
    assert.equal(await post("/api/v2/write?bucket=db", "m v=1 1", headers), "204 ", type);
    assert.match(await post("/query?db=db&q=SHOW+MEASUREMENTS", "x", headers), /^200 .*"m"/, type);
  }
  for (const type of [form, `${form}; charset=utf-8`, `${form};`, form.toUpperCase()]) {
    const headers = { "content-type": type };
    assert.match(await post("/query?db=db", "q=SHOW+MEASUREMENTS", headers), /^200 .*"m"/, type);
  }
  await server.close();
});

test("a failed request is logged without its password", async () => {
  const { writes, queries, access, clock } = await openQueryFixture();
  const broken: InfluxRoute = {
    methods: ["GET"],
    path: "/query",
    handle: async () => assert.fail("broken"),
  };
  const told: string[] = [];
  const server = fastify();
  serveInflux(server, {
    routes: [broken],
    backend: { writes, queries, access, requests: new ClientRequestCounter(clock) },
    onFault: (_fault, { method, url }) => told.push(`${method} ${url}`),
  });
  await server.inject({ url: "/query?u=ann&p=s3cret&db=db&q=SHOW+SERIES" });
  assert.deepEqual(told, ["GET /query?u=ann&p=[REDACTED]&db=db&q=SHOW+SERIES"]);
  await server.close();
});
