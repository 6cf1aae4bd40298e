import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import type { ServiceDefinition } from "@grpc/grpc-js";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { listenFake, serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { lostBeforeCall } from "../../test/support/lost-server.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { CronosError } from "../base/errors.ts";
import { serviceDefinition } from "../protocols/grpc/messages/proto-file.ts";
import { connect } from "./connect.ts";

function newPromise(): readonly [promise: Promise<void>, resolve: () => void] {
  let done = (): void => {};
  const promise = new Promise<void>((resolve) => (done = resolve));
  return [promise, () => done()];
}

const event = { topic: "t", id: "a", at: 5, payload: "x" };

/** Two ways to one server. The first one breaks when a call has run, before its answer. */
async function brokenOnce(t: TestContext) {
  const { listener, events } = await serveFakeEvents(t);
  const relay = await TcpRelay.to(t, listener.address);
  const runs: string[] = [];
  const noting = <Args extends unknown[], Result>(name: string, run: (...args: Args) => Result) => {
    return (...args: Args): Result => {
      runs.push(name);
      return run.apply(events, args);
    };
  };
  events.cancelEvents = noting("cancel", events.cancelEvents);
  events.publish = noting("publish", events.publish);
  events.get = noting("get", events.get);
  relay.cutWhen(() => runs.length > 0);
  const db = await connect([relay.address, listener.address]);
  t.after(() => db.close());
  return { db, runs };
}

test("a publish without an answer is sent to the next server, and stored once", async (t) => {
  const { db, runs } = await brokenOnce(t);
  const { duplicate, offset } = await db.events.publish(event);
  assert.deepEqual([duplicate, offset], [true, 0]);
  assert.deepEqual(runs, ["publish", "publish"]);
});

test("a read without an answer is sent to the next server", async (t) => {
  const { db, runs } = await brokenOnce(t);
  assert.equal(await db.events.get("t", "a"), undefined);
  assert.deepEqual(runs, ["get", "get"]);
});

test("a read goes to the next server when its own one ends before the answer", async (t) => {
  const server = new Server();
  const [reached, isReached] = newPromise();
  const definition = serviceDefinition("EventService") as unknown as ServiceDefinition;
  // It never answers.
  server.addService(definition, { GetEvent: () => isReached() });
  const port = await new Promise<number>((resolve) => {
    const credentials = ServerCredentials.createInsecure();
    server.bindAsync("127.0.0.1:0", credentials, (_, bound) => resolve(bound));
  });
  const { listener } = await serveFakeEvents(t);
  const db = await connect([`127.0.0.1:${port}`, listener.address]);
  t.after(() => db.close());
  const read = db.events.get("t", "a");
  await reached;
  server.forceShutdown();
  assert.equal(await read, undefined);
});

const onceOnly = {
  cancel: (db) => db.events.cancel({ topic: "t", ids: ["a"] }),
  publish: (db) => db.events.publish(event, { replace: true }),
} as const satisfies Record<string, (db: Awaited<ReturnType<typeof connect>>) => unknown>;

for (const [name, call] of Object.entries(onceOnly)) {
  test(`${name} without an answer has an unknown outcome, and is not run again`, async (t) => {
    const { db, runs } = await brokenOnce(t);
    await assert.rejects(Promise.resolve(call(db)), {
      code: "UNAVAILABLE",
      message: new RegExp(`^Outcome of ${name} is not known: `, "i"),
      details: { outcome: "unknown" },
    });
    assert.deepEqual(runs, [name]);
    // The next call has a server.
    assert.equal(await db.events.cancel({ topic: "t", ids: ["none"] }), 0);
  });
}

test("a call that was not sent goes to the next server, whatever it does", async (t) => {
  const { listener } = await serveFakeEvents(t);
  const db = await lostBeforeCall(t, listener.address);
  assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), 0);
});

test("a write that a node refuses, because it does not lead, goes to the next one", async (t) => {
  const former = await serveDatabase(t);
  const leader = await serveDatabase(t);
  const db = await connect([former.address, leader.address]);
  t.after(() => db.close());
  assert.equal(await db.keys.increment("n"), 1n);
  former.database.namespace = () => {
    throw new CronosError("UNAVAILABLE", "Not leading", { details: { wasRun: false } });
  };
  assert.equal(await db.keys.increment("n"), 1n);
  assert.equal(await db.keys.increment("n"), 2n);
  assert.equal(String(await leader.database.keys.get("n")), "2");
});

test("connect() gives up an address that does not answer at all", async (t) => {
  const { listener } = await serveFakeEvents(t);
  const relay = await TcpRelay.to(t, listener.address);
  relay.moveTo(new Promise(() => {}));
  const db = await connect([relay.address, listener.address]);
  await db.events.publish(event);
  await db.close();
});

test("with one address a call fails at once while no server answers", async (t) => {
  const { listener, caller } = await serveFakeEvents(t);
  const db = await connect(listener.address);
  t.after(() => db.close());
  caller.close();
  await listener.close();
  await assert.rejects(db.events.get("t", "a"), { code: "UNAVAILABLE", details: {} });
});

test("with one address a publish waits for the server to restart", async (t) => {
  const { listener, caller, events } = await serveFakeEvents(t);
  const db = await connect(listener.address);
  const impatient = await connect(listener.address, { retryMs: 0 });
  t.after(() => Promise.all([db.close(), impatient.close()]));
  caller.close();
  await listener.close();
  const published = db.events.publish(event);
  await assert.rejects(impatient.events.publish(event), { code: "UNAVAILABLE" });
  await assert.rejects(db.events.get("t", "a"), { code: "UNAVAILABLE" });
  const restarted = await listenFake(events, listener.address);
  t.after(() => restarted.close());
  assert.equal((await published).duplicate, false);
});

test("a publish that was sent has an unknown outcome, although its last try was not", async (t) => {
  const { listener, events } = await serveFakeEvents(t);
  const relay = await TcpRelay.to(t, listener.address);
  const db = await connect(relay.address, { retryMs: 300 });
  t.after(() => db.close());
  relay.cutWhen((passing) => passing.includes("the payload"));
  events.publish = () => {
    relay.refuse();
    return new Promise(() => {});
  };
  await assert.rejects(db.events.publish({ ...event, payload: "the payload" }), {
    code: "UNAVAILABLE",
    message: new RegExp(`^Outcome of Publish is not known: .*${relay.address}`),
    details: { outcome: "unknown" },
  });
  await assert.rejects(db.events.publish(event), { code: "UNAVAILABLE", details: {} });
});

test("a transaction whose connection is dropped names the server", async (t) => {
  const relay = await TcpRelay.to(t, (await serveDatabase(t)).address);
  const db = await connect(relay.address);
  t.after(() => db.close());
  relay.cutWhen((passing) => passing.includes("the key"));
  const done = db.transact(async (tx) => void (await tx.keys().get("the key")), { tries: 1 });
  await assert.rejects(done, { code: "UNAVAILABLE", message: new RegExp(relay.address) });
});

test("writes that close() gives up have an unknown outcome, also merged ones", async (t) => {
  // The relay is closed first, or the server would wait for its silent connection.
  const relay = await TcpRelay.to(t, "");
  relay.moveTo(Promise.resolve((await serveDatabase(t)).address));
  const db = await connect(relay.address);
  t.mock.method(process, "emitWarning", () => {});
  await db.keys.set("n", "1");
  relay.vanish();
  const unknown = { code: "CLOSED", message: /^Outcome of /, details: { outcome: "unknown" } };
  const writes = [
    ...["a", "b", "c"].map((id) => db.events.publish({ ...event, id })),
    db.keys.increment("n"),
  ];
  await Promise.all([
    ...writes.map((write) => assert.rejects(write, unknown)),
    assert.rejects(db.keys.get("n"), { code: "CLOSED", details: {} }),
    db.close({ timeoutMs: 0 }),
  ]);
  await assert.rejects(db.events.publish(event), { code: "CLOSED", details: {} });
});

test("a sent publish that waits for a retry has an unknown outcome at close()", async (t) => {
  const { listener, events } = await serveFakeEvents(t);
  const relay = await TcpRelay.to(t, listener.address);
  const db = await connect(relay.address);
  t.mock.method(process, "emitWarning", () => {});
  const [reached, isReached] = newPromise();
  const { publish } = events;
  let hasRun = false;
  events.publish = (...args) => {
    hasRun = true;
    isReached();
    return publish.apply(events, args);
  };
  relay.cutWhen(() => hasRun);
  const unknown = { code: "CLOSED", details: { outcome: "unknown" } };
  const rejected = assert.rejects(db.events.publish(event), unknown);
  await reached;
  relay.refuse();
  await db.close({ timeoutMs: 0 });
  await rejected;
});
