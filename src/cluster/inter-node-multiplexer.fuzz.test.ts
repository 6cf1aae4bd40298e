import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../test/support/torture.ts";
import { SimulatedNetwork } from "../../test/support/simulated-peers.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { InterNodeStream } from "./inter-node-stream.ts";
import { InterNodeMultiplexer } from "./inter-node-multiplexer.ts";

/** What one end has sent and received, and whether its stream is closed. */
class End {
  readonly stream: InterNodeStream;
  sent = "";
  received = "";
  hasEnded = false;

  constructor(stream: InterNodeStream) {
    this.stream = stream;
    stream.on("data", (chunk: Buffer) => {
      this.received += chunk.toString("latin1");
    });
    stream.on("end", () => {
      this.hasEnded = true;
    });
  }

  send(random: SeededRandom): void {
    if (this.stream.destroyed || this.stream.writableEnded) return;
    const size = random.below(10) === 0 ? random.below(700_000) : random.below(500);
    const bytes = Buffer.alloc(size, String(random.below(10)));
    this.sent += bytes.toString("latin1");
    this.stream.write(bytes);
    // Simulate a slow reader.
    if (random.below(4) === 0) this.stream.pause();
    else this.stream.resume();
  }
}

async function run(seed: number, cuts: number): Promise<void> {
  const random = new SeededRandom(seed);
  const clock = new SimulatedClock();
  const network = new SimulatedNetwork(random);
  const accepted = new Map<string, End>();
  const ports = ["a", "b"].map((node) => {
    return new InterNodeMultiplexer({
      clock,
      random,
      node,
      peers: network.connect(node, clock),
      onStream: (port, stream) => {
        accepted.set(port, new End(stream));
        return true;
      },
    });
  });
  const [a] = ports as [InterNodeMultiplexer, InterNodeMultiplexer];
  const opened = Array.from({ length: 8 }, (_, at) => {
    // One of the streams goes from a node to itself.
    return new End(a.open(at === 0 ? "a" : "b", { port: String(at), ends: { remotePort: at } }));
  });
  for (let step = 0; step < 200; step++) {
    for (const end of [...opened, ...accepted.values()]) {
      if (random.below(4) === 0) end.send(random);
    }
    if (random.below(200) < cuts) network.cutOff.add(random.below(2) === 0 ? "a" : "b");
    await clock.advance(random.below(100));
    network.cutOff.clear();
  }
  for (const end of [...opened, ...accepted.values()]) end.stream.resume().end();
  await clock.advance(60_000);
  for (const [at, near] of opened.entries()) {
    const far = accepted.get(String(at));
    assert.ok(near.stream.destroyed, `seed ${seed}: stream ${at} must be closed`);
    if (far === undefined) continue;
    assert.ok(far.stream.destroyed, `seed ${seed}: other end of ${at} must be closed`);
    assert.equal(far.stream.remotePort, at);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      const isWhole = from.sent === to.received;
      assert.ok(isWhole || cuts > 0, `seed ${seed}: stream ${at} lost bytes`);
      assert.ok(from.sent.startsWith(to.received), `seed ${seed}: stream ${at} has other bytes`);
      // A reader that sees a clean end must have received all bytes.
      assert.ok(isWhole || !to.hasEnded, `seed ${seed}: stream ${at} ended too early`);
    }
  }
  assert.deepEqual(
    ports.map(({ size }) => size),
    [0, 0],
  );
}

test("streams between nodes carry all bytes in order", async () => {
  for (const seed of seeds(3)) await run(seed, 0);
});

test("streams between nodes break when messages are lost, at both ends", async () => {
  for (const seed of seeds(8)) await run(seed, 4);
});

test("a stream that no server accepts is closed", async () => {
  const clock = new SimulatedClock();
  const random = new SeededRandom(1);
  const network = new SimulatedNetwork(random);
  const nodes = ["a", "b"].map((node) => {
    const peers = network.connect(node, clock);
    return new InterNodeMultiplexer({ clock, random, node, peers, onStream: () => false });
  });
  const stream = nodes[0]?.open("b", { port: "none", ends: {} });
  await clock.advance(1_000);
  assert.equal(stream?.destroyed, true);
  const toNobody = nodes[0]?.open("c", { port: "none", ends: {} });
  await clock.advance(20_000);
  assert.equal(toNobody?.destroyed, true);
});
