/**
 * Tests the HTTP API on an in-memory engine in simulated time. Every response is validated against
 * the OpenAPI document.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../src/engine/open/open.ts";
import type { MemoryDatabase } from "../../src/engine/open/open.ts";
import { createServer, listenHttp } from "../../src/protocols/http/http-server.ts";
import type { HttpOptions } from "../../src/protocols/http/http-server.ts";
import type { RouteMethod } from "../../src/protocols/http/route.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { EventStreamReader } from "../support/event-stream-reader.ts";
import type { StreamedDelivery } from "../support/event-stream-reader.ts";
import { OpenApiValidator } from "../support/openapi-validator.ts";

class Fixture {
  readonly db: MemoryDatabase;
  readonly options: HttpOptions;
  readonly #server: ReturnType<typeof createServer>;
  #validator: OpenApiValidator | undefined;

  constructor(db: MemoryDatabase) {
    this.db = db;
    this.options = {
      host: "127.0.0.1",
      port: 0,
      routes,
      backend: {
        events: db.events,
        encoded: db.encoded,
        stats: db,
        clock: db.clock,
        notReady: () => db.notWritable(),
        metrics: async () => ({ contentType: "text/plain", text: "" }),
      },
      onFault: (fault) => assert.fail(fault),
    };
    this.#server = createServer(this.options);
  }

  async ask(method: RouteMethod, url: string, body?: object) {
    this.#validator ??= await OpenApiValidator.of(this.#server);
    const request = { method, url, ...(body === undefined ? {} : { body }) };
    const answer = await this.#server.inject(request);
    this.#validator.check(this.#validator.find(method, url), answer);
    return { status: answer.statusCode, body: answer.json() };
  }

  /** Sends a request that must succeed. */
  async do(method: RouteMethod, url: string, body?: object) {
    const answer = await this.ask(method, url, body);
    assert.ok(answer.status < 300, JSON.stringify(answer.body));
    return answer.body;
  }

  /** Returns the body of a response that is not JSON. */
  async text(url: string): Promise<string> {
    const answer = await this.#server.inject(url);
    assert.equal(answer.statusCode, 200, answer.body);
    return answer.body;
  }

  publish(id: string, delayMs: number, more: object = {}) {
    const event = { id, delayMs, payload: `payload of ${id}`, ...more };
    return this.do("POST", "/api/v1/topics/orders/events", event);
  }
}

async function serve(context: TestContext): Promise<Fixture> {
  const db = await open(":memory:", { settings: { partitionCount: 2, maxRetries: 1 } });
  context.after(() => db.close());
  return new Fixture(db);
}

test("publish, look up, list, reschedule and cancel", async (context) => {
  const api = await serve(context);
  const { at } = await api.publish("a", 60_000, { meta: { customer: "7" } });
  await api.publish("b", 120_000);
  const again = await api.publish("a", 5);
  assert.deepEqual([again.duplicate, again.at], [true, at]);
  const event = await api.do("GET", "/api/v1/topics/orders/events/a");
  assert.deepEqual([event.payload, event.at, event.meta], ["payload of a", at, { customer: "7" }]);
  const page = await api.do("GET", "/api/v1/topics/orders/pending?limit=1");
  assert.deepEqual(
    page.items.map(({ id }: StreamedDelivery) => id),
    ["a"],
  );
  const next = encodeURIComponent(page.next);
  const rest = await api.do("GET", `/api/v1/topics/orders/pending?limit=10&after=${next}`);
  assert.deepEqual(
    rest.items.map(({ id }: StreamedDelivery) => id),
    ["b"],
  );
  assert.equal(rest.next, undefined);
  const moved = await api.do("PATCH", "/api/v1/topics/orders/events/a", { at: at + 600_000 });
  assert.equal(moved.rescheduled, 1);
  const selector = { meta: { customer: "7" }, at: at + 700_000 };
  const tagged = await api.do("POST", "/api/v1/topics/orders/reschedule", selector);
  assert.equal(tagged.rescheduled, 1);
  assert.equal((await api.do("GET", "/api/v1/topics/orders/events/a")).at, at + 700_000);
  const delayed = await api.do("PATCH", "/api/v1/topics/orders/events/a", { delayMs: 90_000 });
  assert.equal(delayed.rescheduled, 1);
  const due = api.db.clock.now() + 90_000;
  assert.equal((await api.do("GET", "/api/v1/topics/orders/events/a")).at, due);
  await api.do("POST", "/api/v1/topics/orders/reschedule", { prefix: "a", delayMs: 95_000 });
  assert.equal((await api.do("GET", "/api/v1/topics/orders/events/a")).at, due + 5_000);
  const nowhere = await api.ask("PATCH", "/api/v1/topics/orders/events/a", {});
  assert.equal(nowhere.body.error.message, "Invalid body.at: expected at or delayMs");
  assert.equal((await api.do("DELETE", "/api/v1/topics/orders/events/a")).cancelled, 1);
  assert.equal((await api.do("DELETE", "/api/v1/topics/orders/events/a")).cancelled, 0);
  const all = await api.do("POST", "/api/v1/topics/orders/cancel", { prefix: "b" });
  assert.equal(all.cancelled, 1);
  assert.equal((await api.do("GET", "/api/v1/topics/orders/pending")).items.length, 0);
});

test("a batch stores the valid events and reports the invalid ones", async (context) => {
  const api = await serve(context);
  const events = [
    { id: "a", at: 1, payload: "x" },
    { id: "a", at: 1, payload: "x" },
    { id: "b", at: 0, payload: "x" },
    { id: "c", at: "2100-01-01T00:00:00Z", payloadBase64: "/w==" },
  ];
  const receipt = await api.do("POST", "/api/v1/topics/orders/events/batch", { events });
  assert.deepEqual([receipt.published, receipt.duplicates], [2, 1]);
  assert.deepEqual(
    receipt.errors.map(({ index }: { index: number }) => index),
    [2],
  );
  const stored = await api.do("GET", "/api/v1/topics/orders/events/c");
  assert.equal(stored.payloadBase64, "/w==");
});

test("a payload may be any JSON value, and is read back as its text", async (context) => {
  const api = await serve(context);
  const values = { object: { to: "ü", count: 2 }, array: [1, "2"], number: 1.5, null: null };
  for (const [id, payload] of Object.entries(values)) await api.publish(id, 60_000, { payload });
  for (const [id, payload] of Object.entries(values)) {
    const event = await api.do("GET", `/api/v1/topics/orders/events/${id}`);
    assert.equal(event.payload, JSON.stringify(payload));
  }
});

test("each event of a batch is validated separately", async (context) => {
  const api = await serve(context);
  const right = { id: "right", payload: "x" };
  const wrong: readonly (readonly [event: unknown, message: RegExp])[] = [
    [5, /body\.events\.\d+ 5: expected a JSON object with id/],
    [null, /body\.events\.\d+ null: expected a JSON object with id/],
    [{ payload: "x" }, /body\.events\.\d+\.id: expected a value, it is required/],
    [{ ...right, id: 7 }, /\.id 7: expected string/],
    [{ ...right, id: "x".repeat(129) }, /\.id ".*: expected at most 128 characters/],
    [{ ...right, pyload: "x" }, /\.pyload: .* did you mean payload\?/],
    [{ ...right, at: "soon" }, /\.at "soon": expected Unix ms/],
    [{ ...right, at: 5, delayMs: 5 }, /\.delayMs 5: expected at or delayMs, not both/],
    [{ ...right, at: 0 }, /^Event at must be Unix milliseconds, 1 or more: got 0/],
    [{ ...right, at: 1_767_225_600 }, /looks like seconds/],
    [{ id: "a", payloadBase64: "*" }, /\.payloadBase64 "\*": expected base64/],
    [{ id: "a" }, /\.payload: expected payload or payloadBase64/],
    [{ ...right, id: "half-\ud800" }, /^Event id must be well-formed text/],
    [{ ...right, meta: { a: 1 } }, /\.meta\.a 1: expected string/],
  ];
  const events = wrong.flatMap(([event], index) => [event, { ...right, id: `right-${index}` }]);
  const receipt = await api.do("POST", "/api/v1/topics/orders/events/batch", { events });
  assert.deepEqual([receipt.published, receipt.duplicates], [wrong.length, 0]);
  assert.equal(receipt.errors.length, wrong.length);
  for (const [position, { index, code, message }] of receipt.errors.entries()) {
    assert.deepEqual([index, code], [2 * position, "INVALID_ARGUMENT"]);
    assert.match(message, wrong[position]?.[1] ?? /nothing/);
  }
  const none = await api.do("POST", "/api/v1/topics/orders/events/batch", { events: [5] });
  assert.deepEqual([none.published, none.errors.length, none.firstOffset], [0, 1, -1]);
});

test("a payload over the limit is 413, alone and in a batch", async (context) => {
  const api = await serve(context);
  const large = { id: "a", payload: "x".repeat(4 * 1024 * 1024 + 1) };
  const { status, body } = await api.ask("POST", "/api/v1/topics/orders/events", large);
  assert.deepEqual([status, body.error.code], [413, "TOO_LARGE"]);
  const events = [large, { id: "b", payload: "x" }];
  const receipt = await api.do("POST", "/api/v1/topics/orders/events/batch", { events });
  assert.deepEqual([receipt.published, receipt.errors[0].code], [1, "TOO_LARGE"]);
});

test("missing resources are NOT_FOUND, and rejected requests get a reason", async (context) => {
  const api = await serve(context);
  for (const path of ["topics/none", "topics/none/events/a", "topics/none/groups/g"]) {
    const { status, body } = await api.ask("GET", `/api/v1/${path}`);
    assert.deepEqual([status, body.error.code], [404, "NOT_FOUND"], path);
  }
  const unknown = await api.ask("POST", "/api/v1/deliveries/none/ack");
  assert.equal(unknown.status, 404);
  const body = { id: "a", at: 0, payload: "x" };
  const early = await api.ask("POST", "/api/v1/topics/t/events", body);
  assert.deepEqual([early.status, early.body.error.code], [400, "INVALID_ARGUMENT"]);
  const cron = await api.ask("GET", "/api/v1/schedules/preview?cron=nonsense");
  assert.deepEqual([cron.status, cron.body.error.code], [400, "INVALID_ARGUMENT"]);
});

test("deliveries arrive on time, and nacked ones are retried until they are dead letters", async (context) => {
  const api = await serve(context);
  const listener = await listenHttp(api.options);
  context.after(() => listener.close());
  const { at } = await api.publish("a", 5_000);
  const url = `http://127.0.0.1:${listener.port}/api/v1/topics/orders/subscribe?group=g`;
  const subscriber = await new EventStreamReader().start(url);
  const first = await subscriber.next(api.db);
  assert.ok(api.db.clock.now() >= at);
  assert.deepEqual([first.id, first.attempt], ["a", 1]);
  const path = (id: string, what: string) => `/api/v1/deliveries/${encodeURIComponent(id)}/${what}`;
  await api.do("POST", path(first.deliveryId, "nack"), { error: "no money" });
  const second = await subscriber.next(api.db);
  assert.deepEqual([second.id, second.attempt], ["a", 2]);
  await api.do("POST", path(second.deliveryId, "nack"), { error: "still no money", stack: "at" });
  const letters = await api.do("GET", "/api/v1/topics/orders/dead-letters?group=g");
  const { lastError, attempts, payload } = letters.items[0];
  assert.deepEqual([lastError, attempts, payload], ["still no money", 2, "payload of a"]);
  assert.equal(letters.items[0].stack, "at");
  const redriven = await api.do("POST", "/api/v1/topics/orders/dead-letters/redrive", {});
  assert.equal(redriven.redriven, 1);
  const third = await subscriber.next(api.db);
  assert.deepEqual([third.id, third.attempt], ["a", 1]);
  await api.do("POST", "/api/v1/deliveries/ack", { deliveryIds: [third.deliveryId] });
  const purged = await api.do("POST", "/api/v1/topics/orders/dead-letters/purge", {});
  assert.equal(purged.purged, 0);
  subscriber.stop();
  await listener.close();
});

test("recurring schedules publish, pause, resume and end", async (context) => {
  const api = await serve(context);
  const path = "/api/v1/topics/orders/schedules/minutely";
  // Start just after a full minute, so that the next 125 s contain exactly two more.
  await api.db.clock.advance(60_001 - (api.db.clock.now() % 60_000));
  const body = { cron: "* * * * *", payload: "tick", timeZone: "Europe/Berlin" };
  const created = await api.do("PUT", path, body);
  const preview = await api.do("GET", "/api/v1/schedules/preview?cron=*%20*%20*%20*%20*&count=3");
  assert.equal(preview.instants.length, 3);
  assert.equal(preview.instants[0], created.nextAt);
  await api.db.clock.advance(125_000);
  const [schedule] = (await api.do("GET", "/api/v1/schedules?topic=orders")).schedules;
  assert.equal(schedule.runs, 2);
  assert.equal((await api.do("POST", `${path}/pause`)).paused, true);
  await api.db.clock.advance(125_000);
  const run = await api.do("POST", `${path}/run`);
  assert.equal((await api.do("GET", `/api/v1/topics/orders/events/${run.id}`)).payload, "tick");
  assert.equal((await api.ask("POST", `${path}ly/run`)).status, 404);
  assert.equal((await api.do("POST", `${path}/resume`)).runs, 3);
  assert.equal((await api.do("DELETE", path)).deleted, true);
  assert.equal((await api.do("DELETE", path)).deleted, false);
  assert.deepEqual((await api.do("GET", "/api/v1/schedules")).schedules, []);
});

test("a schedule can be as large as the engine allows", async (context) => {
  const api = await serve(context);
  const path = "/api/v1/topics/orders/schedules/large";
  const cron = `${"0,".repeat(123)}0 * * * *`.padEnd(256);
  const body = { cron, payload: "x".repeat(4 * 1024 * 1024) };
  assert.equal((await api.do("PUT", path, body)).cron, cron);
  const preview = `/api/v1/schedules/preview?count=1&cron=${encodeURIComponent(cron)}`;
  assert.equal((await api.do("GET", preview)).instants.length, 1);
  const paced = await api.do("GET", "/api/v1/schedules/preview?count=2&cron=@every%201h30m");
  assert.equal(paced.instants[1] - paced.instants[0], 90 * 60_000);
  const longer = await api.ask("PUT", path, { cron: `${cron} `, payload: "x" });
  assert.deepEqual([longer.status, longer.body.error.details.field], [400, "body.cron"]);
});

test("topics, partitions and groups are managed", async (context) => {
  const api = await serve(context);
  const topic = "/api/v1/topics/orders";
  const settings = { partitions: 3, maxAttempts: 9, retentionMs: 1_000 };
  const configured = await api.do("PUT", topic, settings);
  assert.deepEqual([configured.partitions, configured.maxAttempts], [3, 9]);
  await api.publish("a", 0);
  await api.publish("b", 60_000);
  await api.db.clock.advance(100);
  assert.equal((await api.do("GET", topic)).pending, 1);
  assert.equal((await api.do("GET", "/api/v1/topics")).topics.length, 1);
  assert.equal((await api.do("GET", `${topic}/partitions`)).partitions.length, 3);
  const group = await api.do("PUT", `${topic}/groups/g`);
  assert.deepEqual(group.partitions, [0, 1, 2]);
  for (const position of ["latest", "earliest", { offset: 0 }, { time: 1 }]) {
    await api.do("POST", `${topic}/groups/g/seek`, { position });
  }
  assert.equal((await api.do("GET", "/api/v1/groups?topic=orders")).groups.length, 1);
  assert.equal((await api.do("GET", "/api/v1/groups/g")).groups.length, 1);
  assert.equal((await api.do("GET", `${topic}/groups/g`)).group, "g");
  assert.equal((await api.do("GET", "/api/v1/scheduler")).pending, 1);
  const stats = await api.do("GET", "/api/v1/stats");
  assert.deepEqual([stats.topics, stats.eventsPending], [1, 1]);
  await api.do("POST", "/api/v1/retention", { topic: "orders" });
  assert.equal((await api.do("DELETE", `${topic}/groups/g`)).deleted, true);
  assert.equal((await api.do("DELETE", topic)).deleted, true);
  assert.equal((await api.ask("GET", topic)).status, 404);
});

test("replay returns events in order of schedule time, as JSON and NDJSON", async (context) => {
  const api = await serve(context);
  const now = api.db.clock.now();
  const times = { d: 40, b: 20, a: 10, c: 30 };
  for (const [id, after] of Object.entries(times)) {
    await api.do("POST", "/api/v1/topics/orders/events", { id, at: now + after, payload: id });
  }
  const { events } = await api.do("GET", "/api/v1/topics/orders/replay");
  assert.deepEqual(
    events.map(({ id }: StreamedDelivery) => id),
    ["a", "b", "c", "d"],
  );
  const window = `from=${now + 20}&to=${now + 40}`;
  const some = await api.do("GET", `/api/v1/topics/orders/replay?${window}&count=5`);
  assert.deepEqual(
    some.events.map(({ id }: StreamedDelivery) => id),
    ["b", "c"],
  );
  const lines = await api.text("/api/v1/topics/orders/replay?format=ndjson");
  const ids = lines
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line).id);
  assert.deepEqual(ids, ["a", "b", "c", "d"]);
  const none = await api.ask("GET", "/api/v1/topics/none/replay?format=ndjson");
  assert.equal(none.status, 404);
});

test("a paced replay stops when its client disconnects", async (context) => {
  const api = await serve(context);
  const listener = await listenHttp(api.options);
  context.after(() => listener.close());
  for (const id of ["a", "b"]) await api.publish(id, id === "a" ? 0 : 86_400_000);
  const abort = new AbortController();
  const url = `http://127.0.0.1:${listener.port}/api/v1/topics/orders/replay?speed=1&format=ndjson`;
  const response = await fetch(url, { signal: abort.signal });
  const reader = response.body?.getReader();
  const first = await reader?.read();
  assert.match(new TextDecoder().decode(first?.value), /"id":"a"/);
  abort.abort();
  await listener.close();
});
