import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeClock } from "../../test/support/node-clock.ts";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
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
