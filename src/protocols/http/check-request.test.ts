import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeEvents } from "../../../test/support/fake-events.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { createServer } from "./http-server.ts";
import type { RouteMethod } from "./route.ts";
import { routes } from "./routes.ts";

const fake = new FakeEvents();
const server = createServer({
  host: "127.0.0.1",
  port: 0,
  routes,
  backend: {
    events: fake,
    encoded: fake,
    stats: fake,
    clock: new SimulatedClock(0),
    notReady: () => undefined,
    metrics: async () => ({ contentType: "text/plain", text: "" }),
  },
  onFault: (fault) => assert.fail(fault),
});

test("validateRequest() rejects invalid input and names the field, the value and what it expected", async () => {
  const events = "/api/v1/topics/t/events";
  const good = { id: "a", payload: "x" };
  const fields = "one of id, at, delayMs, payload, payloadBase64, meta, priority";
  const cases: readonly (readonly [RouteMethod, string, object | undefined, string])[] = [
    ["POST", events, { ...good, id: 7 }, "Invalid body.id 7: expected string"],
    ["POST", events, { ...good, id: "" }, 'Invalid body.id "": expected at least 1 character'],
    ["POST", events, { payload: "x" }, "Invalid body.id: expected a value, it is required"],
    [
      "POST",
      events,
      { ...good, pyload: "x" },
      `Invalid body.pyload: expected ${fields}; did you mean payload?`,
    ],
    ["POST", events, { ...good, zzzzz: "x" }, `Invalid body.zzzzz: expected ${fields}`],
    [
      "POST",
      events,
      [good],
      'Invalid body [{"id":"a","payload":"x"}]: expected a JSON object ' +
        "with id, at, delayMs, payload, payloadBase64, meta, priority",
    ],
    [
      "POST",
      events,
      undefined,
      "Request has no body: expected a JSON object " +
        "with id, at, delayMs, payload, payloadBase64, meta, priority",
    ],
    ["POST", events, { id: "a" }, "Invalid body.payload: expected payload or payloadBase64"],
    [
      "POST",
      events,
      { id: "a", payloadBase64: "*" },
      'Invalid body.payloadBase64 "*": expected base64',
    ],
    ["POST", events, { ...good, meta: { a: 1 } }, "Invalid body.meta.a 1: expected string"],
    [
      "POST",
      events,
      { ...good, at: 1, delayMs: 1 },
      "Invalid body.delayMs 1: expected at or delayMs, not both",
    ],
    [
      "POST",
      events,
      { ...good, at: "soon" },
      'Invalid body.at "soon": expected Unix ms or an RFC 3339 time such as ' +
        "2030-01-31T12:00:00Z: when it is due; default now",
    ],
    ["POST", `${events}/batch`, { events: [] }, "Invalid body.events []: expected at least 1 item"],
    [
      "POST",
      `${events}/batch`,
      { events: good },
      'Invalid body.events {"id":"a","payload":"x"}: expected array',
    ],
    ["POST", `${events}/batch`, {}, "Invalid body.events: expected a value, it is required"],
    [
      "GET",
      "/api/v1/topics/t/pending?limit=many",
      undefined,
      'Invalid query.limit "many": expected integer',
    ],
    [
      "GET",
      "/api/v1/topics/t/pending?limit=0",
      undefined,
      "Invalid query.limit 0: expected 1 or more",
    ],
    [
      "GET",
      "/api/v1/topics/t/pending?limt=1",
      undefined,
      "Invalid query.limt: expected one of from, to, limit, after, namespace; " +
        "did you mean limit?",
    ],
    ["GET", "/api/v1/topics?topic=t", undefined, "Invalid query.topic: expected only namespace"],
    [
      "GET",
      "/api/v1/topics/t/dead-letters?group=%E4",
      undefined,
      'Invalid query "group=%E4": expected percent-encoded UTF-8',
    ],
    ["GET", "/health?wait=1", undefined, "Invalid query.wait: expected no such field"],
    [
      "POST",
      `${events}?allowDuplicate=1`,
      good,
      'Invalid query.allowDuplicate "1": expected true or false',
    ],
    [
      "PUT",
      "/api/v1/topics/t/schedules/s",
      { cron: "* * * * *", payload: "x", missed: "never" },
      'Invalid body.missed "never": expected one of skip, fire-once, fire-all',
    ],
    [
      "POST",
      "/api/v1/topics/t/groups/g/seek",
      { position: "middle" },
      'Invalid body.position "middle": ' +
        'expected "earliest", "latest", {"offset": 0} or {"time": 0}',
    ],
  ];
  for (const [method, url, body, message] of cases) {
    const response = await server.inject({ method, url, ...(body === undefined ? {} : { body }) });
    const { error } = response.json();
    assert.equal(error?.message, message);
    assert.equal(error.code, "INVALID_ARGUMENT");
    assert.equal(response.statusCode, 400);
  }
});

test("a query parameter may contain a time offset with an unescaped plus sign", async () => {
  const url = "/api/v1/topics/t/pending?from=2030-01-31T12:00:00+01:00";
  assert.equal((await server.inject(url)).statusCode, 200);
  assert.deepEqual(fake.lastOptions["listPending"], {
    topic: "t",
    from: Date.UTC(2030, 0, 31, 11),
  });
});
