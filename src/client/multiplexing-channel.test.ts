import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Channel, connectivityState, Server } from "@grpc/grpc-js";
import { startLeaderAndFollower } from "../../test/support/following-server.ts";
import { serveDatabase } from "../../test/support/grpc-database.ts";
import { serveOnlyHttp2, testOnEachTransport } from "../../test/support/transports.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import {
  createEnvelope,
  envelopeKinds,
  exchangeRpcPath,
} from "../protocols/grpc/envelopes/envelope.ts";
import { EnvelopeOutbox } from "../protocols/grpc/envelopes/outbox.ts";
import { FailoverChannel } from "./failover-channel.ts";
import { MultiplexedCall } from "./multiplexed-call.ts";
import { connect } from "./connect.ts";
import type { RemoteDatabase } from "./connect.ts";
import type { RemoteTransaction } from "../engine/library/async-transaction-api.ts";

const expectedStreams = { "a socket": [], gRPC: ["Exchange"] };

/** Records the rpcs that open an HTTP/2 stream from now on. */
function watchStreams(t: TestContext): () => string[] {
  const { mock } = t.mock.method(Channel.prototype, "createCall");
  return () => mock.calls.map(({ arguments: [path] }) => must(path.split("/").at(-1)));
}

/** Starts one call of each streaming type concurrently. */
async function useEverything(db: RemoteDatabase): Promise<void> {
  const handled: string[] = [];
  const worker = db.events.work({ topic: "t" }, ({ id }) => void handled.push(id));
  const users = db.bucket("users");
  await Promise.all([
    db.events.publish({ topic: "t", id: "a", at: 1, payload: "x" }),
    db.transact(async (tx) => void (await tx.keys().set("key", "value"))),
    users.insert({ _id: 1 }),
  ]);
  assert.equal(String(await db.keys.get("key")), "value");
  assert.deepEqual(await users.find({}).toArray(), [{ _id: 1 }]);
  await until(() => handled.length > 0);
  await worker.close();
  assert.equal(await db.events.eventState("t", "a"), "acknowledged");
}

testOnEachTransport(
  "calls, transactions, queries and workers share one stream",
  async (t, transport) => {
    const { remote } = await serveDatabase(t);
    const streams = watchStreams(t);
    await useEverything(remote);
    assert.deepEqual(streams(), expectedStreams[transport]);
  },
);

test("a write that a stopping server refuses after a failover goes to the next server", async (t) => {
  const { address } = await serveDatabase(t);
  const db = await connect([address, address.replace("127.0.0.1", "localhost")]);
  t.after(() => db.close());
  await db.keys.set("n", "0");
  const statuses = t.mock.method(FailoverChannel.prototype, "recordStatus");
  await db.keys.get("n");
  const [{ this: channel, arguments: [client] } = assert.fail()] = statuses.mock.calls;
  // The server never sees this call. Another call's failure closes the channel before the refusal.
  const { mock } = t.mock.method(MultiplexedCall.prototype, "start");
  const sending = t.mock.method(EnvelopeOutbox.prototype, "add", () => {});
  const incrementing = db.keys.increment("n", 1n);
  await until(() => mock.callCount() === 1);
  sending.mock.restore();
  (channel as FailoverChannel).failOver(client);
  (must(mock.calls[0]).this as MultiplexedCall).receive(createEnvelope(0, envelopeKinds.refused));
  assert.equal(await incrementing, 1n);
});

test("with a server of an earlier release each call has its own stream", async (t) => {
  serveOnlyHttp2(t);
  const { register } = Server.prototype;
  t.mock.method(Server.prototype, "register", function (this: Server, ...args: unknown[]) {
    return args[0] === exchangeRpcPath || Reflect.apply(register, this, args);
  });
  const { remote } = await serveDatabase(t);
  const streams = watchStreams(t);
  await useEverything(remote);
  assert.equal(streams().lastIndexOf("Exchange"), 0);
  for (const rpc of ["Publish", "Subscribe", "Ack", "Transact", "QueryDocuments"]) {
    assert.ok(streams().includes(rpc), rpc);
  }
});

testOnEachTransport("a query that is not read does not hold up other calls", async (t) => {
  const { remote } = await serveDatabase(t);
  const text = "x".repeat(200_000);
  const large = remote.bucket("large");
  await Promise.all(Array.from({ length: 40 }, (_, _id) => large.insert({ _id, text })));
  let count = 0;
  for await (const { _id } of large.find({})) {
    assert.equal(await remote.keys.increment("n"), BigInt(++count), String(_id));
  }
  assert.equal(count, 40);
});

testOnEachTransport(
  "a message that is too large for the server fails its call only",
  async (t, transport) => {
    const { address } = await serveDatabase(t);
    const db = await connect(address);
    t.after(() => db.close());
    const streams = watchStreams(t);
    const changed = db.zmap().watch("key");
    const huge = Buffer.alloc(64 * 1024 * 1024);
    const tooLarge = { code: "TOO_LARGE", message: /larger than max/ };
    const write = t.mock.fn(async (tx: RemoteTransaction) => tx.keys().set("key", huge));
    await assert.rejects(db.transact(write), tooLarge);
    assert.equal(write.mock.callCount(), 1);
    await db.transact(async (tx) => {
      await assert.rejects(write(tx), tooLarge);
      await tx.keys().set("key", "small");
    });
    await assert.rejects(db.keys.set("key", huge), tooLarge);
    assert.equal(String(await db.keys.get("key")), "small");
    await db.zmap().set("key", "value");
    await changed;
    assert.deepEqual(streams(), expectedStreams[transport]);
  },
);

testOnEachTransport("a large request is not overtaken by later calls", async (t, transport) => {
  const { remote, events } = await serveDatabase(t);
  const streams = watchStreams(t);
  const large = Buffer.alloc(3 * 1024 * 1024);
  const job = { topic: "t", at: 4e12, meta: { partition_key: "ann" } };
  const receipts = await Promise.all(
    ["x", large, "x"].map((payload, at) => events.publish({ ...job, id: `id-${at}`, payload })),
  );
  assert.deepEqual(
    receipts.map(({ offset }) => offset),
    [0, 1, 2],
  );
  const replace = (payload: Buffer | string) => {
    return events.publish({ ...job, id: "y", payload }, { replace: true });
  };
  await Promise.all([replace(large), replace("newest")]);
  assert.equal((await events.get("t", "y"))?.payload.length, "newest".length);
  const tooLarge = remote.keys.set("key", Buffer.alloc(64 * 1024 * 1024));
  await Promise.all([assert.rejects(tooLarge, /larger than max/), remote.keys.set("key", "x")]);
  assert.deepEqual(streams(), expectedStreams[transport]);
});

test("a stream that waits for a leader takes no calls after its connection began to close", async (t) => {
  const { grpc, state } = await startLeaderAndFollower(t);
  const remote = await connect(grpc);
  t.after(() => remote.close());
  const waiting: (() => void)[] = [];
  state.waitForLeader = () => new Promise((resolve) => waiting.push(resolve));
  const streams = watchStreams(t);
  const first = remote.keys.set("a", "1");
  await until(() => waiting.length > 0);
  const closing = t.mock.method(Channel.prototype, "getConnectivityState", () => {
    return connectivityState.IDLE;
  });
  const second = remote.keys.set("b", "2");
  await until(() => closing.mock.callCount() > 0);
  closing.mock.restore();
  for (const resume of waiting) resume();
  await Promise.all([first, second]);
  assert.deepEqual(streams(), ["Exchange", "Exchange"]);
});
