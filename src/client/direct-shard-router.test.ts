import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeProcesses } from "../../test/support/fake-processes.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { CallRoutingKey } from "./call-routing-key.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";
import { CALLS_BEFORE_DIRECT_ROUTING, DirectShardRouter } from "./direct-shard-router.ts";
import { CronosError } from "../base/errors.ts";

const topic = ["topic", "", "t"] as const;

function routed() {
  const clock = new SimulatedClock();
  const tokens = ["a", "b", "c"];
  const { open, connected } = fakeProcesses({ server: tokens });
  const home = open("server");
  const server = { owner: 1, asked: 0, isOld: false };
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
      const processes = tokens.map((token) => ({ token }));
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

test("DirectShardRouter connects only when busy and only to owners, and stops refreshing when idle", async () => {
  const { server, processOf, pass, connected } = routed();
  await pass(10_000);
  assert.deepEqual([processOf(topic), server.asked], [undefined, 0]);
  await pass(60_000);
  assert.deepEqual([server.asked, connected()], [1, ["a", "b"]]);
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
  routes.sent.begin();
  assert.equal(processOf(topic), "b");
  await pass(500);
  assert.equal(processOf(topic), "b");
  routes.sent.end();
  await routes.switching;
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
