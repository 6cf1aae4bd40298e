import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { mongoFixture, opMsg } from "../../../test/support/mongo-fixture.ts";
import { must } from "../../base/assert.ts";
import { int32At, readDocument } from "../../bson/read.ts";
import { ObjectId } from "../../bson/types.ts";
import type { ClusterView, NodeView } from "../../cluster/cluster-view.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { openPort } from "../open-port.ts";
import type { PortOpener } from "../open-port.ts";
import { TopologyTracker } from "./topology-tracker.ts";
import { MESSAGE_HEADER_BYTES } from "./wire/message-reader.ts";

const EXHAUST_ALLOWED = 1 << 16;
const MORE_TO_COME = 2;

function viewOf(role: NodeView["role"]): ClusterView {
  const about = { index: 0, recordsBehind: 0, lagMs: 0, addresses: {}, isFull: false };
  const leader = role === "leading" ? "a" : undefined;
  return { node: "a", leader, epoch: 1, leaseAgeMs: 0, nodes: [{ name: "a", role, ...about }] };
}

test("TopologyTracker.afterChange() waits for another version, but at most a second", async () => {
  const clock = new SimulatedClock();
  let view = viewOf("leading");
  const parts = { clock, random: new SeededRandom(1), isFollower: false, isClosing: () => false };
  const topology = new TopologyTracker({ ...parts, cluster: () => view });
  const ends: string[] = [];
  const { version } = topology;
  topology.afterChange(version, 10_000, () => ends.push("time"));
  const foreign = { ...version, processId: new ObjectId("0".repeat(24)) };
  topology.afterChange(foreign, 10_000, () => ends.push("foreign"));
  await clock.advance(990);
  assert.deepEqual(ends, ["foreign"]);
  await clock.advance(10);
  topology.afterChange(version, 10_000, () => ends.push("change"));
  view = viewOf("paused");
  await clock.advance(50);
  assert.deepEqual(ends, ["foreign", "time", "change"]);
  assert.deepEqual([topology.state, topology.version.counter], ["other", version.counter + 1n]);
  assert.equal(
    new TopologyTracker({ ...parts, isFollower: true, cluster: () => view }).state,
    "other",
  );
});

/**
 * Like the ports of a cluster node, this port does not wait for its connections when the listener
 * closes.
 */
const nodePort: PortOpener = async (address, acceptor) => {
  const opened = await openPort(address, acceptor);
  return { ...opened, close: async () => void opened.close() };
};

async function connectTo(t: TestContext, cluster?: () => ClusterView) {
  const fixture = await mongoFixture({ cluster, openPort: nodePort });
  const socket = fixture.connect();
  t.after(() => {
    socket.close();
    return fixture.close();
  });
  return { socket, server: fixture.server, close: fixture.close };
}

test("hello streams the changes of a node to a client that allows it", async (t) => {
  let view = viewOf("leading");
  const { socket, server } = await connectTo(t, () => view);
  const topologyVersion = must((await socket.ask({ hello: 1 }))?.["topologyVersion"]);
  const awaiting = { hello: 1, $db: "admin", topologyVersion, maxAwaitTimeMS: 1 };
  const next = async (): Promise<readonly unknown[]> => {
    const message = must(await socket.message());
    const answer = readDocument(message, MESSAGE_HEADER_BYTES + 5);
    return [int32At(message, MESSAGE_HEADER_BYTES), answer.get("isWritablePrimary")];
  };
  socket.send(opMsg(awaiting));
  assert.deepEqual(await next(), [0, true]);
  view = viewOf("paused");
  socket.send(opMsg({ ...awaiting, maxAwaitTimeMS: 10_000 }, EXHAUST_ALLOWED));
  assert.deepEqual(await next(), [MORE_TO_COME, false]);
  view = viewOf("leading");
  assert.deepEqual(await next(), [MORE_TO_COME, true]);
  assert.ok(server.clients.all.every((client) => !client.isBlocked(false)));
});

test("a node that has closed its listener refuses commands with retryable errors", async (t) => {
  const { socket, server, close } = await connectTo(t, () => viewOf("leading"));
  await socket.ask({ ping: 1 });
  const clock = new SimulatedClock();
  t.mock.method(server.clock, "after", clock.after.bind(clock));
  await close();
  const write = await socket.ask({ insert: "c", documents: [], txnNumber: 1n });
  assert.deepEqual([write?.["code"], write?.["errorLabels"]], [91, ["RetryableWriteError"]]);
  const more = await socket.ask({ getMore: 1n, collection: "c" });
  assert.deepEqual(more?.["errorLabels"], ["ResumableChangeStreamError"]);
  await clock.advance(1_000);
  assert.equal(await socket.message(), undefined);
});

test("hello of a single server waits and returns the same topologyVersion", async (t) => {
  const { socket } = await connectTo(t);
  const topologyVersion = must((await socket.ask({ hello: 1 }))?.["topologyVersion"]);
  const next = await socket.ask({ hello: 1, topologyVersion, maxAwaitTimeMS: 1 });
  assert.deepEqual(next?.["topologyVersion"], topologyVersion);
});
