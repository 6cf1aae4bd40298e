import assert from "node:assert/strict";
import { test } from "node:test";
import { startLinkedNodes } from "../../test/support/linked-nodes.ts";
import { NodeClock } from "../../test/support/node-clock.ts";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { until } from "../../test/support/until.ts";
import { must } from "../base/assert.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { InterNodeMultiplexer } from "./inter-node-multiplexer.ts";

test("a stream outlasts a blocked node only while that node is reported as blocked", async () => {
  for (const [reported, size] of [
    ["leader", 1],
    ["other", 0],
  ] as const) {
    const time = new SimulatedClock();
    const random = new SeededRandom(1);
    const network = new SimulatedNetwork(random);
    const listeners: ((node: string) => void)[] = [];
    const start = (node: string) => {
      const clock = new NodeClock(time);
      const onBlocked = (listener: (node: string) => void): void => void listeners.push(listener);
      const peers = { ...network.connect(node, clock), onBlocked };
      const options = { clock, random, node, peers, onStream: () => true };
      return { clock, streams: new InterNodeMultiplexer(options) };
    };
    const follower = start("follower");
    const leader = start("leader");
    follower.streams.open("leader", { port: "resp", ends: {} });
    await time.advance(3_900);
    leader.clock.pause();
    for (let seconds = 0; seconds < 60; seconds++) {
      await time.advance(1_000);
      listeners[0]?.(reported);
    }
    leader.clock.resume();
    await time.advance(30_000);
    assert.deepEqual([follower.streams.size, leader.streams.size], [size, size]);
  }
});

test("the reason for closing many streams is reported once", async () => {
  const closed = (node: string, reason: string) =>
    `Connections with node ${node} are closed: ${reason}`;
  const { clock, link, nearNode, warnings, open } = startLinkedNodes();
  const broken = await open(3);
  link.alter = () => undefined;
  for (const { near } of broken) near.write("lost");
  link.alter = (message) => message;
  await clock.advance(5_000);
  assert.deepEqual(warnings.splice(0), [
    closed("near", "the NATS servers did not deliver all messages"),
  ]);

  await open(3);
  nearNode.destroyMatching(() => true, "other is the leader");
  await clock.advance(100);
  assert.deepEqual(warnings.splice(0), [closed("far", "other is the leader")]);

  await open(3);
  link.alter = () => undefined;
  await clock.advance(20_000);
  const silence = "nothing has arrived on them for 12 s";
  assert.deepEqual(warnings.sort(), [closed("far", silence), closed("near", silence)]);
});

test("a node's stream to itself does not depend on its link to NATS", async () => {
  const { clock, link, open } = startLinkedNodes();
  link.alter = () => undefined;
  const stream = must((await open(1, "near"))[0]);
  stream.near.write(Buffer.alloc(3_000_000));
  await until(() => stream.receivedBytes === 3_000_000);
  stream.far.destroy();
  await clock.advance(0);
  assert.ok(stream.near.destroyed && !stream.near.readableEnded);
});
