import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import type { ServiceDefinition } from "@grpc/grpc-js";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { listenFake, serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { connectAndLoseServer } from "../../test/support/lost-server.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { CronosError } from "../base/errors.ts";
import { notRunError } from "../base/outcome.ts";
import type { Engine } from "../engine/engine.ts";
import { serviceDefinition } from "../protocols/grpc/messages/proto-file.ts";
import { connect } from "./connect.ts";

function newPromise(): readonly [promise: Promise<void>, resolve: () => void] {
  let done = (): void => {};
  const promise = new Promise<void>((resolve) => (done = resolve));
  return [promise, () => done()];
}

const event = { topic: "t", id: "a", at: 5, payload: "x" };

/**
 * Sets up two addresses for one server. The first disconnects after a call has run, before the
 * response.
 */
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

test("a publish whose response is lost is sent to the next server, and stored once", async (t) => {
  const { db, runs } = await brokenOnce(t);
  const { duplicate, offset } = await db.events.publish(event);
  assert.deepEqual([duplicate, offset], [true, 0]);
  assert.deepEqual(runs, ["publish", "publish"]);
});

test("a read whose response is lost is sent to the next server", async (t) => {
  const { db, runs } = await brokenOnce(t);
  assert.equal(await db.events.get("t", "a"), undefined);
  assert.deepEqual(runs, ["get", "get"]);
});

test("a read goes to the next server if its server stops before responding", async (t) => {
  const server = new Server();
  const [reached, isReached] = newPromise();
  const definition = serviceDefinition("EventService") as unknown as ServiceDefinition;
  // This server never responds.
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
  test(`${name} has an unknown outcome if its response is lost, and is not retried`, async (t) => {
    const { db, runs } = await brokenOnce(t);
    await assert.rejects(Promise.resolve(call(db)), {
      code: "UNAVAILABLE",
      message: new RegExp(`^Outcome of ${name} is not known: `, "i"),
      details: { outcome: "unknown" },
    });
    assert.deepEqual(runs, [name]);
    // The next call reaches a server again.
    assert.equal(await db.events.cancel({ topic: "t", ids: ["none"] }), 0);
  });
}

test("a call that was not sent goes to the next server, even if it writes", async (t) => {
  const { listener } = await serveFakeEvents(t);
  const db = await connectAndLoseServer(t, listener.address);
  assert.equal(await db.events.cancel({ topic: "t", ids: ["a"] }), 0);
});

test("a write that a non-leader rejects goes to the next node", async (t) => {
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

function refuseWrites(t: TestContext, engine: Engine, refusal: CronosError) {
  const refuse = () => {
    throw refusal;
  };
  return t.mock.method(engine.shardParts.shard, "run", refuse, { times: 1 });
}

const refusals = [notRunError("Not leading"), new CronosError("FENCED", "Another writer has it")];

for (const refusal of refusals) {
  test(`a change of a schedule that is refused with ${refusal.code} goes to the next node`, async (t) => {
    const [former, leader] = [await serveDatabase(t), await serveDatabase(t)];
    const db = await connect([former.address, leader.address]);
    t.after(() => db.close());
    const refused = refuseWrites(t, former.database, refusal);
    await db.events.schedule({ topic: "t", name: "s", cron: "@daily", payload: "x" });
    assert.equal(refused.mock.callCount(), 1);
    assert.equal((await leader.database.events.listSchedules("t")).length, 1);
  });
}

test("a call with an unknown outcome does not also claim that it was not run", async (t) => {
  const { database, remote } = await serveDatabase(t);
  await remote.events.publish({ ...event, at: Date.now() + 60_000 });
  refuseWrites(t, database, notRunError("Not leading"));
  const error = await remote.events.cancel({ topic: "t", ids: ["a"] }).catch((each) => each);
  assert.deepEqual(error.details, { outcome: "unknown" });
});

test("connect() skips an unresponsive address", async (t) => {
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

test("a publish that was sent once has an unknown outcome, even if its last attempt was not sent", async (t) => {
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

test("writes that close() abandons have an unknown outcome, including merged publishes", async (t) => {
  // The relay is closed first, or the server would wait for its silent connection.
  const relay = await TcpRelay.to(t, "");
  relay.moveTo(Promise.resolve((await serveDatabase(t)).address));
  const db = await connect(relay.address);
  t.mock.method(process, "emitWarning", () => {});
  await db.keys.set("n", "1");
  relay.blackhole();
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
