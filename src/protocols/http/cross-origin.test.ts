import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { createServer, listenHttp } from "./http-server.ts";
import type { HttpOptions } from "./http-server.ts";
import { routes } from "./routes.ts";

const app = "https://app.example";
const topic = "/api/v1/topics/t";

function serve(corsOrigins?: readonly string[]): HttpOptions {
  const events = new FakeEvents();
  return {
    host: "127.0.0.1",
    port: 0,
    routes,
    ...(corsOrigins === undefined ? {} : { corsOrigins: () => corsOrigins }),
    backend: {
      events,
      encoded: events,
      stats: events,
      clock: new SimulatedClock(0),
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  };
}

/** Returns the CORS headers of a response. */
function corsOf(headers: object): Record<string, unknown> {
  const entries = Object.entries(headers).filter(([name]) => name.startsWith("access-control-"));
  return Object.fromEntries(entries.map(([name, value]) => [name.slice(15), value]));
}

const preflight = {
  method: "OPTIONS",
  url: `${topic}/events`,
  headers: {
    origin: app,
    "access-control-request-method": "POST",
    "access-control-request-headers": "authorization,content-type",
  },
} as const;

test("no page of another site may read anything by default", async () => {
  const server = createServer(serve());
  for (const request of [preflight, { url: "/api/v1/topics", headers: { origin: app } }]) {
    assert.deepEqual(corsOf((await server.inject(request)).headers), {});
  }
});

test("only a listed origin may send requests with credentials", async () => {
  const server = createServer(serve([app]));
  const readable = {
    "allow-origin": app,
    "allow-credentials": "true",
    "expose-headers": "Allow, Retry-After, WWW-Authenticate",
  };
  for (const url of ["/api/v1/topics", `${topic}/events/none`, "/nowhere"]) {
    const answer = await server.inject({ url, headers: { origin: app } });
    assert.deepEqual(corsOf(answer.headers), readable, url);
    assert.equal(answer.headers.vary, "Origin");
  }
  const asked = await server.inject(preflight);
  assert.equal(asked.statusCode, 204);
  assert.deepEqual(corsOf(asked.headers), {
    ...readable,
    "allow-methods": "GET, HEAD, POST, PUT, PATCH, DELETE",
    "allow-headers": "authorization,content-type",
    "max-age": "7200",
  });
  const other = { url: "/api/v1/topics", headers: { origin: "https://other.example" } };
  assert.deepEqual(corsOf((await server.inject(other)).headers), {});
});

test("* allows every origin, without credentials", async () => {
  const server = createServer(serve(["*"]));
  const { headers } = await server.inject({ url: "/api/v1/topics", headers: { origin: app } });
  assert.equal(headers["access-control-allow-origin"], "*");
  assert.equal(headers["access-control-allow-credentials"], undefined);
});

test("the Origin header is used if the browser sends no Sec-Fetch-Site", async () => {
  const server = createServer(serve());
  const url = "/api/v1/retention";
  const from = async (origin: string): Promise<number> => {
    const headers = { origin, host: "db.lan:8080" };
    return (await server.inject({ method: "POST", url, headers })).statusCode;
  };
  assert.deepEqual(
    await Promise.all(["http://db.lan:8080", "http://db.lan", app, "null", "?"].map(from)),
    [200, 403, 403, 403, 403],
  );
});

test("a page of another site cannot change anything with a plain request", async () => {
  const headers = { origin: app, "sec-fetch-site": "cross-site" };
  const changes = [
    { method: "POST", url: "/api/v1/retention", headers },
    { method: "DELETE", url: topic, headers },
    { method: "GET", url: `${topic}/subscribe`, headers },
  ] as const;
  for (const request of changes) {
    const { statusCode, body } = await createServer(serve()).inject(request);
    assert.equal(statusCode, 403, request.url);
    assert.match(body, /PERMISSION_DENIED.*--http-cors-origin/);
  }
  const [retention] = changes;
  const ask = async (origins: readonly string[], more: object) => {
    const request = { ...retention, headers: { ...headers, ...more } };
    return (await createServer(serve(origins)).inject(request)).statusCode;
  };
  assert.equal(await ask([app], {}), 200);
  assert.equal(await ask([], { "sec-fetch-site": "same-origin" }), 200);
  assert.equal(await ask([], { "sec-fetch-site": "same-site" }), 403);
  const read = { url: "/api/v1/topics", headers };
  assert.equal((await createServer(serve()).inject(read)).statusCode, 200);
});

test("a listed origin can read a subscription", async (t) => {
  const listener = await listenHttp(serve([app]));
  t.after(() => listener.close());
  const url = `http://127.0.0.1:${listener.port}${topic}/subscribe`;
  const abort = new AbortController();
  const response = await fetch(url, { headers: { origin: app }, signal: abort.signal });
  assert.equal(response.headers.get("access-control-allow-origin"), app);
  abort.abort();
});
