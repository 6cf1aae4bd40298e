import assert from "node:assert/strict";
import { test } from "node:test";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { serveFakeEvents } from "../../test/support/grpc-fixture.ts";
import { TcpRelay } from "../../test/support/tcp-relay.ts";
import { until } from "../../test/support/until.ts";
import { isCronosError } from "../base/errors.ts";
import { connect } from "./connect.ts";

test("connect() rejects if no server responds in time", async () => {
  const connecting = connect("127.0.0.1:1", { timeoutMs: 50 });
  await assert.rejects(connecting, (error) => isCronosError(error, "UNAVAILABLE"));
});

test("connect() refuses a negative timeoutMs and NaN, but takes a negative retryMs as 0", async (t) => {
  const { listener } = await serveFakeEvents(t);
  for (const options of [{ timeoutMs: -1 }, { timeoutMs: Number.NaN }, { retryMs: Number.NaN }]) {
    const message = new RegExp(Object.keys(options).join());
    await assert.rejects(connect(listener.address, options), { code: "INVALID_ARGUMENT", message });
  }
  await (await connect(listener.address, { timeoutMs: Infinity, retryMs: -1 })).close();
});

const addresses = ["http://localhost:8080", "localhost", "a b:1", "", ":9000", 9000] as const;
for (const address of addresses) {
  test(`connect refuses ${JSON.stringify(address)} as an address`, async () => {
    const connecting = Reflect.apply(connect, undefined, [address]) as Promise<unknown>;
    await assert.rejects(connecting, { code: "INVALID_ARGUMENT", message: /"host:port".*: got / });
  });
}

test("close ends the subscriptions and may be called twice", async (t) => {
  const { listener, events } = await serveFakeEvents(t);
  const database = await connect(listener.address);
  const next = database.events.subscribe({ topic: "t" })[Symbol.asyncIterator]().next();
  await until(() => events.encodedSubscriptions.length > 0);
  await database.close();
  await database.close();
  assert.equal((await next).done, true);
  const asked = database.series("db").query("SHOW DATABASES");
  await assert.rejects(asked, (error) => isCronosError(error, "CLOSED"));
});

test("close({ timeoutMs }) abandons an unresponsive server, and warns", async (t) => {
  const { address, database } = await serveDatabase(t);
  const relay = await TcpRelay.to(t, address);
  const db = await connect(relay.address);
  await database.events.publish({ topic: "t", id: "a", at: 1, payload: "x" });
  const worker = await new Promise<{ done: Promise<void> }>((resolve) => {
    const started = db.events.work({ topic: "t" }, () => {
      relay.blackhole();
      resolve(started);
    });
  });
  const { mock } = t.mock.method(process, "emitWarning", () => {});
  const read = assert.rejects(db.keys.get("key"), { code: "CLOSED" });
  await db.close({ timeoutMs: 0 });
  await Promise.all([worker.done, read]);
  assert.match(String(mock.calls[0]?.arguments[0]), /^Closed without an answer from 127/);
});

test("close() rejects invalid options, but can be passed as an event listener", async (t) => {
  const { remote } = await serveDatabase(t);
  await assert.rejects(remote.close({ timeoutMs: -1 }), /timeoutMs.*-1/);
  await assert.rejects(Reflect.apply(remote.close, undefined, [{ timeout: 1 }]), /timeout/);
  await Reflect.apply(remote.close, undefined, ["SIGTERM"]);
  await Reflect.apply(remote.close, undefined, [t]);
});

test("close() waits for the calls in progress", async (t) => {
  const { remote, database } = await serveDatabase(t);
  const ids = Array.from({ length: 200 }, (_, at) => `e${at}`);
  let answered = 0;
  const calls = ids.map((id) => remote.events.publish({ topic: "t", id, payload: "x" }));
  for (const call of calls) void call.then(() => answered++);
  await remote.close();
  assert.equal((await database.events.get("t", "e199"))?.id, "e199");
  assert.equal(answered, 200);
});
