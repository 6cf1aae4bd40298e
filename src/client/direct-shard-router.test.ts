import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeProcesses } from "../../test/support/fake-processes.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { CallRoutingKey } from "./call-routing-key.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";
import {
  CALLS_BEFORE_DIRECT_ROUTING,
  DirectShardRouter,
  routeNameOf,
} from "./direct-shard-router.ts";
import { CronosError } from "../base/errors.ts";
import { must } from "../base/assert.ts";

const topic = ["topic", "", "t"] as const;

/** The processes of a cluster have an `address`. */
function routed(address?: string) {
  const clock = new SimulatedClock();
  const tokens = ["a", "b", "c"];
  const { open, connected } = fakeProcesses({ server: tokens });
  const home = open("server");
  const server = { owner: 1, asked: 0, isOld: false, down: "" };
  const routes = new DirectShardRouter({
    clock,
    open,
    addresses: ["server"],
    home: () => home,
    locate: async (wanted) => {
      server.asked++;
      if (server.isOld && wanted.some(([kind]) => kind === "namespace")) {
        throw new CronosError("INVALID_ARGUMENT", "Unknown kind");
      }
      const processes = tokens.map((token) =>
        token === server.down ? undefined : { token, address },
      );
      const owners = wanted.map(() => server.owner);
      return {
        processes,
        owners,
        hasAllDirectPaths: !server.isOld,
        slots: [
          [0, 99, 0],
          [100, 16_383, 2],
        ],
      };
    },
  });
  const processOf = (target: CallRoutingKey, rpc = "Publish"): string | undefined => {
    const client = routes.clientFor(target, rpc);
    return client && multiplexingChannelOf(client).token;
  };
  const pass = async (ms: number): Promise<void> => {
    for (let step = 0; step < 10; step++) await clock.advance(ms / 10);
  };
  for (let n = 1; n < CALLS_BEFORE_DIRECT_ROUTING; n++) processOf(topic);
  return { routes, server, processOf, pass, connected };
}

test("a quiet client connects to its owners and the meta shard, and keeps them after errors", async () => {
  const { routes, server, processOf, pass, connected } = routed();
  await pass(10_000);
  assert.deepEqual([server.asked, connected()], [1, ["a", "b"]]);
  routes.failed(must(routes.clientFor(topic)));
  assert.equal(processOf(topic), "b");
  assert.equal(multiplexingChannelOf(must(routes.metaClient)).token, "a");
});

test("in a cluster, a client connects only when busy and only to owners, and stops refreshing when idle", async () => {
  const { server, processOf, pass, connected } = routed("server");
  await pass(10_000);
  assert.deepEqual([processOf(topic), connected()], [undefined, ["a"]]);
  await pass(60_000);
  assert.deepEqual([server.asked, connected()], [2, ["a", "b"]]);
  assert.deepEqual(
    [topic, 99, 100].map((each) => processOf(each)),
    ["b", "a", undefined],
  );
  await pass(100);
  assert.equal(processOf(100), "c");
});

test("a route changes only when the calls in progress have ended", async () => {
  const { routes, server, processOf, pass } = routed();
  processOf(topic);
  await pass(100);
  server.owner = 2;
  let end = (): void => {};
  void routes.order.track(routeNameOf(topic), new Promise<void>((resolve) => (end = resolve)));
  void routes.order.track("a route to a frozen shard", new Promise(() => {}));
  assert.equal(processOf(topic), "b");
  await pass(500);
  assert.equal(processOf(topic), "b");
  assert.equal(routes.order.waitOf("another route"), undefined);
  end();
  await routes.order.waitOf(routeNameOf(topic));
  assert.equal(processOf(topic), "c");
});

test("the direct paths that release 0.2.0 lacks are used only after the upgrade", async () => {
  const { server, processOf, pass } = routed();
  const processes = () => [
    processOf(topic),
    processOf(["bucket", "", "b"], "Call"),
    processOf(["bucket", "", "b"], "QueryDocuments"),
    processOf(topic, "Call"),
    processOf(["namespace", "", ""], "Transact"),
  ];
  server.isOld = true;
  processes();
  await pass(100);
  assert.deepEqual(processes(), ["b", "b", undefined, undefined, undefined]);
  server.isOld = false;
  await pass(1_000);
  assert.deepEqual(processes(), ["b", "b", "b", "b", "b"]);
});

test("a client connects to a restarted shard at once, however long it was down", async () => {
  const { routes, server, processOf, pass } = routed();
  const callFor = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      processOf(topic);
      await pass(100);
    }
  };
  await callFor(5_000);
  for (const downMs of [300, 5_000, 6_000]) {
    const lost = must(routes.clientFor(topic));
    Object.assign(multiplexingChannelOf(lost), { isReady: false });
    server.down = "b";
    routes.failed(lost);
    await callFor(downMs);
    assert.equal(processOf(topic), undefined);
    server.down = "";
    await callFor(400);
    assert.equal(processOf(topic), "b");
  }
});

test("an idle stream learns of a new owner without any call", async () => {
  const { routes, server, processOf, pass, connected } = routed();
  let process: string | undefined;
  routes.onRefreshed = () => void (process = processOf(topic));
  await pass(60_000);
  assert.deepEqual([process, connected()], ["b", ["a", "b"]]);
  server.owner = 2;
  await pass(10_000);
  assert.equal(process, "c");
});

test("the lookups of idle streams do not make a client busy", async () => {
  const { routes, processOf, pass, connected } = routed("server");
  routes.onRefreshed = () => void processOf(topic);
  await pass(60_000);
  assert.deepEqual(connected(), ["a"]);
});
