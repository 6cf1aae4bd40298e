import assert from "node:assert/strict";
import { test } from "node:test";
import { startLinkedNodes } from "../../test/support/linked-nodes.ts";
import { NodeClock } from "../../test/support/node-clock.ts";
import { leaderWaitTimeoutMs } from "../cluster/deadlines.ts";
import type { RunningClusterNode } from "../engine/open/open-node.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { standaloneClusterView } from "../protocols/http/route.ts";
import { LeaderConnectionProxy } from "./leader-connection-proxy.ts";

test("LeaderConnectionProxy waits for a leader, but not for ever", async () => {
  const clock = new SimulatedClock();
  const streams = {
    open: (to: string) => ({ to, isAccepted: true }),
    destroyMatching: () => {},
    size: 0,
  };
  const node = { leader: undefined as string | undefined, streams };
  const own = { refusal: undefined as string | undefined };
  const routes = new LeaderConnectionProxy({
    clock,
    node: Promise.resolve(node as unknown as RunningClusterNode),
    cluster: () => standaloneClusterView,
    waitMs: leaderWaitTimeoutMs(),
    refusal: () => own.refusal,
  });
  const reading = { refresh: () => undefined, refreshAllShards: async () => true, hasRows: true };
  const route = routes.to("http", reading, () => false);
  const refused = assert.rejects(route.connect({}), /currently has no leader/);
  await clock.advance(16_000);
  await refused;
  const connecting = route.connect({});
  await clock.advance(1_000);
  node.leader = "n2";
  await clock.advance(100);
  assert.deepEqual(await connecting, { to: "n2", isAccepted: true });
  node.leader = undefined;
  const movedOn = assert.rejects(route.connect({}), { code: "UNAVAILABLE", message: "Cut off" });
  await clock.advance(1_000);
  own.refusal = "Cut off";
  await clock.advance(100);
  await movedOn;
});

test("requests that wait for a slow takeover are refused before their server drops them", async () => {
  const clock = new SimulatedClock();
  const open = () => {
    let destroy = () => {};
    const isAccepted = new Promise((resolve) => (destroy = () => resolve(false)));
    return { node: "self", isAccepted, destroy };
  };
  const node = { leader: "self", streams: { open, destroyMatching: () => {}, size: 0 } };
  const routes = new LeaderConnectionProxy({
    clock,
    node: Promise.resolve(node as unknown as RunningClusterNode),
    cluster: () => standaloneClusterView,
    waitMs: leaderWaitTimeoutMs(),
    refusal: () => undefined,
  });
  const reading = { refresh: () => undefined, refreshAllShards: async () => true, hasRows: true };
  const refused: string[] = [];
  const connect = (name: string) => {
    const route = routes.to("grpc", reading, () => false);
    route.connect({}).catch(({ code }) => refused.push(`${name}: ${code}`));
  };
  connect("draining server");
  routes.drain();
  connect("next server");
  await clock.advance(2_000);
  assert.deepEqual(refused, []);
  await clock.advance(2_000);
  assert.deepEqual(refused, ["draining server: UNAVAILABLE"]);
});

test("a follower that was blocked reads the lease's renewals before it closes connections", async () => {
  for (const [leader, afterBlock, later] of [
    ["n1", [], []],
    [undefined, [], ["no renewal of its lease has arrived"]],
    ["n2", ["n2 is the leader"], ["n2 is the leader"]],
  ] as const) {
    const time = new SimulatedClock();
    const clock = new NodeClock(time);
    const stream = { node: "n1", isOurs: true, isAccepted: true };
    const reasons: string[] = [];
    const streams = {
      size: 1,
      open: () => stream,
      destroyMatching: (isMeant: (each: object) => boolean, reason: string) => {
        if (isMeant(stream)) streams.size -= reasons.push(reason);
      },
    };
    const node = { leader: "n1" as string | undefined, streams };
    const routes = new LeaderConnectionProxy({
      clock,
      node: Promise.resolve(node as unknown as RunningClusterNode),
      cluster: () => standaloneClusterView,
      waitMs: leaderWaitTimeoutMs(),
      refusal: () => undefined,
    });
    const reading = { refresh: () => undefined, refreshAllShards: async () => true, hasRows: true };
    await routes.to("resp", reading, () => false).connect({});
    clock.pause();
    await time.advance(3_000);
    node.leader = undefined;
    clock.resume();
    await time.advance(200);
    node.leader = leader;
    await time.advance(100);
    assert.deepEqual(reasons, afterBlock);
    await time.advance(1_000);
    assert.deepEqual(reasons, later);
  }
});

test("a slow client can read the replies that a former leader has sent completely", async () => {
  const { clock, nearNode, openOne } = startLinkedNodes();
  const node = { leader: "far", streams: nearNode };
  const routes = new LeaderConnectionProxy({
    clock,
    node: Promise.resolve(node as unknown as RunningClusterNode),
    cluster: () => standaloneClusterView,
    waitMs: leaderWaitTimeoutMs(),
    refusal: () => undefined,
  });
  const reading = { refresh: () => undefined, refreshAllShards: async () => true, hasRows: true };
  const [read, abandoned, unfinished] = [await openOne(), await openOne(), await openOne()];
  // This starts the polling for another leader.
  routes
    .to("resp", reading, () => false)
    .connect({})
    .catch(() => {});
  for (const { far } of [read, abandoned, unfinished]) far.write("reply");
  for (const { far } of [read, abandoned]) far.destroySoon();
  await clock.advance(100);
  node.leader = "other";
  await clock.advance(1_000);
  assert.ok(unfinished.near.destroyed && !unfinished.near.readableEnded);
  assert.equal((await read.near.toArray()).join(""), "reply");
  await clock.advance(20_000);
  assert.ok(abandoned.near.destroyed);
});
