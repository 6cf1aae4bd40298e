/** Checks how much each HTTP/2 peer lets the other side send before the first round trip. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2, createServer } from "node:http2";
import type { Http2Session } from "node:http2";
import { connect as connectSocket } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { FakeEncodedEvents } from "../support/fake-encoded-events.ts";
import { GrpcCaller } from "../support/grpc-caller.ts";
import { connect } from "../../src/client/connect.ts";
import { processMemory } from "../../src/ports/memory-gauge.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenGrpc } from "../../src/protocols/grpc/listen.ts";
import type { GrpcListenOptions } from "../../src/protocols/grpc/listen.ts";
import { streamWindowBytes } from "../../src/protocols/grpc/receive-windows.ts";

const MiB = 1024 * 1024;

/** The peer answers the ping after the frames that it has sent at the start of the session. */
async function assertPeerAccepts4MiB(session: Http2Session): Promise<void> {
  await new Promise((resolve) => session.ping(resolve));
  const windows = [session.remoteSettings.initialWindowSize, session.state.remoteWindowSize];
  assert.ok(
    windows.every((bytes = 0) => bytes >= 4 * MiB),
    `stream and session: ${windows.join(", ")}`,
  );
}

/** Starts an HTTP/2 server that answers no call. `called` is the session of the first call. */
async function startUpstream(t: TestContext) {
  const server = createServer();
  server.on("session", (session) => t.after(() => session.destroy()));
  server.on("stream", (stream) => stream.on("error", () => {}));
  const called = once(server, "stream").then(([stream]) => stream.session as Http2Session);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return { port: (server.address() as AddressInfo).port, called };
}

async function listen(t: TestContext, options: Pick<GrpcListenOptions, "leader" | "front">) {
  t.mock.getter(processMemory, "budgetBytes", () => 4096 * MiB);
  const events = new FakeEncodedEvents();
  const engine = { events, encoded: events };
  const clock = new RealClock();
  const listener = await listenGrpc({ engine, clock, address: "127.0.0.1:0", ...options });
  t.after(() => listener.close());
  return listener.address;
}

function routeTo(port: number) {
  return {
    connect: async () => connectSocket(port, "127.0.0.1").on("error", () => {}),
    address: undefined,
    hasRows: false,
    isPartial: false,
    refreshAllShards: async () => false,
    catchUp: async () => true,
    refresh: () => undefined,
  };
}

for (const [name, options] of [
  ["a server", {}],
  ["a follower", { leader: routeTo(0) }],
] as const) {
  test(`${name} lets a client send 4 MiB without a round trip`, async (t) => {
    const session = connectHttp2(`http://${await listen(t, options)}`).on("error", () => {});
    t.after(() => session.destroy());
    await once(session, "remoteSettings");
    await assertPeerAccepts4MiB(session);
  });
}

for (const [name, route] of [
  ["a follower lets the leader", "leader"],
  ["a shard's process lets the meta shard", "front"],
] as const) {
  test(`${name} send 4 MiB without a round trip`, async (t) => {
    const { port, called } = await startUpstream(t);
    const caller = new GrpcCaller(await listen(t, { [route]: routeTo(port) }));
    t.after(() => caller.close());
    caller.call("TopicService", "ListTopics", {}).catch(() => {});
    await assertPeerAccepts4MiB(await called);
  });
}

test("connect() lets an HTTP/2 server send 4 MiB without a round trip", async (t) => {
  const { port, called } = await startUpstream(t);
  const db = await connect(`127.0.0.1:${port}`);
  t.after(() => db.close());
  db.keys.get("key").catch(() => {});
  await assertPeerAccepts4MiB(await called);
});

test("streamWindowBytes() follows the memory budget, within bounds", () => {
  const budgets = [64 * MiB, 512 * MiB, 65_536 * MiB];
  assert.deepEqual(budgets.map(streamWindowBytes), [MiB / 4, MiB, 4 * MiB]);
});
