import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { text } from "node:stream/consumers";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { createServer, listenHttp } from "./http-server.ts";
import type { HttpOptions } from "./http-server.ts";
import { createAllowedMethodsLookup } from "./refused-requests.ts";
import { routes } from "./routes.ts";

function serve(): HttpOptions {
  const events = new FakeEvents();
  return {
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: {
      events,
      encoded: events,
      stats: events,
      clock: new SimulatedClock(0),
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "up 1\n" }),
    },
    onFault: (fault) => assert.fail(fault),
  };
}

const topic = "/api/v1/topics/t";

test("createAllowedMethodsLookup() finds the methods of a path, whatever its parameters are", () => {
  const methodsOf = createAllowedMethodsLookup(routes);
  assert.deepEqual(methodsOf("/api/v1/topics/a%2Fb/events"), ["POST"]);
  assert.deepEqual(methodsOf(`${topic}/events/x`), ["GET", "DELETE", "PATCH"]);
  assert.deepEqual(methodsOf("/openapi.json"), ["GET"]);
  for (const path of ["/openapi-json", `${topic}/events/`, "/api"]) {
    assert.deepEqual(methodsOf(path), [], path);
  }
});

test("an unsupported method gets 405, and OPTIONS lists the supported methods", async () => {
  const server = createServer(serve());
  const wrong = await server.inject({ method: "GET", url: `${topic}/events?x=1` });
  assert.deepEqual([wrong.statusCode, wrong.headers.allow], [405, "POST, OPTIONS"]);
  const { error } = wrong.json();
  assert.equal(error.message, `${topic}/events does not support GET: expected POST`);
  const options = await server.inject({ method: "OPTIONS", url: `${topic}/events/x` });
  assert.deepEqual(
    [options.statusCode, options.headers.allow, options.body],
    [204, "GET, DELETE, PATCH, OPTIONS", ""],
  );
});

test("HEAD answers as GET does, without a body; it does not subscribe", async () => {
  const options = serve();
  const server = createServer(options);
  for (const [url, status] of [
    ["/health", 200],
    ["/metrics", 200],
    ["/openapi.json", 200],
    [`${topic}/events/none`, 404],
    [`${topic}/replay`, 200],
    [`${topic}/subscribe`, 405],
  ] as const) {
    const { statusCode, headers, body } = await server.inject({ method: "HEAD", url });
    assert.deepEqual([statusCode, body], [status, ""], url);
    assert.notEqual(headers["content-length"], "0", url);
  }
});

test("a malformed URL gets an error in the usual format", async () => {
  const server = createServer(serve());
  for (const [name, expected] of [
    ["%ZZ", "percent-encoded UTF-8"],
    ["%ff", "percent-encoded UTF-8"],
    ["x".repeat(4_000), "names of at most 255 characters"],
  ] as const) {
    const answer = await server.inject({ method: "GET", url: `/api/v1/topics/${name}` });
    const { error } = answer.json();
    assert.deepEqual([answer.statusCode, error.code], [400, "INVALID_ARGUMENT"]);
    assert.equal(error.details.expected, expected);
  }
});

test("malformed HTTP gets an error in the usual format", async (t) => {
  const listener = await listenHttp(serve());
  t.after(() => listener.close());
  for (const [bytes, head, message] of [
    ["hello\r\n\r\n", "400 Bad Request", /^Request must be HTTP\/1.1: invalid method/],
    ["GET /ü HTTP/1.1\r\n\r\n", "400 Bad Request", /^URL must be percent-encoded/],
    [`GET / HTTP/1.1\r\nx: ${"x".repeat(20_000)}\r\n\r\n`, "431 Request Header", /^Headers are/],
  ] as const) {
    const socket = connect(listener.port, "127.0.0.1");
    socket.write(bytes);
    const answer = await text(socket);
    assert.ok(answer.startsWith(`HTTP/1.1 ${head}`), answer);
    const { error } = JSON.parse(answer.slice(answer.indexOf("\r\n\r\n")));
    assert.equal(error.code, "INVALID_ARGUMENT");
    assert.match(error.message, message);
  }
});
