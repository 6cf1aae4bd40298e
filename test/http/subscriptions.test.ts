/** Tests what happens to the deliveries of HTTP consumers, on an in-memory engine. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { open } from "../../src/engine/open/open.ts";
import type { MemoryDatabase } from "../../src/engine/open/open.ts";
import { listenHttp } from "../../src/protocols/http/http-server.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { EventStreamReader } from "../support/event-stream-reader.ts";
import { until, untilEqual } from "../support/until.ts";

/** The names that ACL SETUSER would accept. */
const names = { isCommand: () => true, isCategory: () => true };

async function serve(t: TestContext) {
  const db = await open(":memory:", { settings: { partitionCount: 1 } });
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: {
      events: db.events,
      eventsOf: (namespace) => db.eventsOf(namespace),
      users: db.users,
      encoded: db.encoded,
      stats: db,
      clock: db.clock,
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  });
  t.after(async () => {
    await listener.close();
    await db.close();
  });
  const url = (path: string): string => `http://127.0.0.1:${listener.port}/api/v1/${path}`;
  const subscribe = (query: string, headers?: Readonly<Record<string, string>>) => {
    return new EventStreamReader().start(url(`topics/t/subscribe?${query}`), headers);
  };
  const post = (deliveryId: string, how: string, body: object = {}): Promise<Response> => {
    return fetch(url(`deliveries/${deliveryId}/${how}`), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  };
  /** Posts an action for a delivery and returns the response status. */
  const answer = async (...args: Parameters<typeof post>): Promise<number> => {
    return (await post(...args)).status;
  };
  /** Posts an action and asserts that it succeeds. */
  const ask = async (...args: Parameters<typeof post>): Promise<unknown> => {
    const response = await post(...args);
    assert.equal(response.status, 200);
    return response.json();
  };
  return { db, listener, url, subscribe, answer, ask };
}

async function publish(db: MemoryDatabase, ids: readonly string[], payload = "x"): Promise<void> {
  for (const id of ids) {
    await db.events.publish({ topic: "t", id, at: db.clock.now(), payload });
  }
}

for (const handlers of [1, 2]) {
  test(`when a client with ${handlers} handlers disconnects, its events in progress fail`, async (t) => {
    const { db, subscribe } = await serve(t);
    const first = await subscribe(`group=g&credits=4&handlers=${handlers}`);
    await publish(db, ["a", "b", "c", "d"]);
    for (const id of ["a", "b", "c", "d"]) assert.equal((await first.next(db)).id, id);
    const second = await subscribe("group=g&credits=4");
    first.stop();
    const came = new Map<string, number>();
    while (came.size < 4) {
      const { id, attempt } = await second.next(db);
      came.set(id, attempt);
    }
    const failed = [...came].flatMap(([id, attempt]) => (attempt === 1 ? [] : [id]));
    assert.deepEqual(failed, ["a", "b"].slice(0, handlers));
  });
}

test("a client is notified when a delivery is revoked", async (t) => {
  const { db, subscribe, answer } = await serve(t);
  const client = await subscribe("group=g");
  await publish(db, ["cancelled", "late", "moved"]);
  const deliveries = [await client.next(db), await client.next(db), await client.next(db)];
  const revoked = async (): Promise<object> => {
    return JSON.parse((await client.nextOf("revoked", db)).data ?? "") as object;
  };
  await db.events.cancel({ topic: "t", ids: ["cancelled"] });
  const [cancelled, late] = deliveries.map(({ deliveryId }) => deliveryId);
  const reasons = ["Event was cancelled or moved", "It was not acknowledged in time"];
  assert.deepEqual(await revoked(), { deliveryId: cancelled, reason: reasons[0] });
  await db.clock.advance(30_000);
  assert.deepEqual(await revoked(), { deliveryId: late, reason: reasons[1] });
  assert.equal(await answer(cancelled ?? "", "ack"), 404);
});

test("a delivery can be extended, postponed, and nacked with a delay", async (t) => {
  const { db, subscribe, answer, ask } = await serve(t);
  const client = await subscribe("group=g");
  await publish(db, ["a"]);
  const first = await client.next(db);
  for (let beats = 0; beats < 4; beats++) {
    await db.clock.advance(25_000);
    assert.deepEqual(await ask(first.deliveryId, "extend"), { ms: 30_000 });
  }
  assert.deepEqual(await ask(first.deliveryId, "extend", { ms: 90_000 }), { ms: 90_000 });
  await db.clock.advance(89_000);
  let before = db.clock.now();
  await ask(first.deliveryId, "postpone", { delayMs: 15_000 });
  const second = await client.next(db);
  assert.deepEqual([second.attempt, db.clock.now() >= before + 15_000], [1, true]);
  before = db.clock.now();
  await ask(second.deliveryId, "nack", { error: "busy", delayMs: 10_000 });
  const third = await client.next(db);
  assert.deepEqual([third.attempt, db.clock.now() >= before + 10_000], [2, true]);
  const waits = { extend: "ms", postpone: "delayMs", nack: "delayMs" };
  for (const [how, wait] of Object.entries(waits)) {
    assert.equal(await answer(first.deliveryId, how, { [wait]: 1 }), 404);
    assert.equal(await answer(third.deliveryId, how, { [wait]: -1 }), 400);
  }
  assert.equal(await answer(third.deliveryId, "postpone"), 400);
  assert.equal(await answer(third.deliveryId, "ack"), 200);
});

test("a subscription that cannot be opened gets an error response", async (t) => {
  const { db, url } = await serve(t);
  await db.events.configureTopic("t", {});
  await db.users.change("ann", ["on", ">s", "~mail", "+@all"], names);
  const ann = { authorization: `Basic ${Buffer.from("ann:s").toString("base64")}` };
  const forged = { "last-event-id": "nonsense" };
  const cases = [
    ["partition=7", {}, 400, /^Partition of t must be from 0 to 0: got 7$/],
    ["handlers=0", {}, 400, /^Invalid query.handlers 0: /],
    ["namespace=none", {}, 404, /none/],
    ["group=g", ann, 403, /./],
    ["", forged, 400, /^Invalid header Last-Event-ID "nonsense": expected the id of a message /],
  ] as const;
  for (const [query, headers, status, message] of cases) {
    const response = await fetch(url(`topics/t/subscribe?${query}`), { headers });
    const { error } = (await response.json()) as { readonly error: { readonly message: string } };
    assert.equal(response.status, status, error.message);
    assert.match(error.message, message);
  }
});

test("a subscription works in the namespace of its request", async (t) => {
  const { db, subscribe } = await serve(t);
  await db.namespaces.create("shop");
  await publish(db, ["global"]);
  const at = db.clock.now();
  await db.eventsOf("shop").publish({ topic: "t", id: "shop", at, payload: "x" });
  const client = await subscribe("namespace=shop&group=g");
  assert.equal((await client.next(db)).id, "shop");
});

test("a subscription without a group resumes from the last received id", async (t) => {
  const { db, subscribe } = await serve(t);
  await publish(db, ["a", "b", "c"]);
  const first = await subscribe("");
  const { id } = await first.nextOf("delivery", db);
  first.stop();
  const second = await subscribe("", { "last-event-id": id ?? "" });
  assert.equal((await second.next(db)).id, "b");
  // With a group, the group's position is used and the last received id is ignored.
  const third = await subscribe("group=g", { "last-event-id": id ?? "" });
  const delivery = await third.nextOf("delivery", db);
  assert.equal(JSON.parse(delivery.data ?? "").deliveryId, delivery.id);
});

test("a client that does not read is sent no more than its socket can buffer", async (t) => {
  const { db, listener, url } = await serve(t);
  const ids = Array.from({ length: 400 }, (_, k) => `e${k}`);
  await publish(db, ids, "x".repeat(100_000));
  const socket = connect(listener.port, "127.0.0.1");
  const request =
    "GET /api/v1/topics/t/subscribe?group=g&credits=1000 HTTP/1.1\r\nHost: localhost\r\n\r\n";
  socket.write(request);
  const inFlight = async (): Promise<number> => (await db.stats()).eventsInFlight;
  await until(inFlight);
  // Delivery has stalled once nothing is sent during several requests from another client.
  let eventsInFlight = 0;
  while (eventsInFlight !== (await inFlight())) {
    eventsInFlight = await inFlight();
    for (let trip = 0; trip < 10; trip++) await (await fetch(url("topics"))).text();
  }
  socket.destroy();
  assert.ok(eventsInFlight < 200, `${eventsInFlight} events are out`);
});

test("a client that disconnects while subscribing does not leak the subscription", async (t) => {
  const { db, listener, url } = await serve(t);
  const path = "/api/v1/topics/t/subscribe?group=g";
  for (let turns = 0; turns < 30; turns++) {
    const socket = connect(listener.port, "127.0.0.1");
    socket.write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    for (let each = 0; each < turns; each++) await turn();
    socket.destroy();
  }
  // The server reads the earlier requests before this one, and has handled them when it is idle.
  await (await fetch(url("topics"))).text();
  await db.clock.advance(0);
  await untilEqual(async () => (await db.stats()).subscriptions, 0);
});

test("a server shutdown does not count as a failure of its consumers", async (t) => {
  const { db, subscribe, listener, answer } = await serve(t);
  const client = await subscribe("group=g");
  await publish(db, ["a", "b"]);
  const a = await client.next(db);
  const b = await client.next(db);
  assert.equal(await answer(a.deliveryId, "ack"), 200);
  await listener.close();
  await db.clock.advance(1000);
  const { encoded } = db;
  // The client's handler has finished in the meantime.
  await encoded.settleEncoded(b.deliveryId, { ok: true });
  assert.equal(await db.events.eventState("t", "b"), "acknowledged");
});
