import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../test/support/torture.ts";
import { SeededRandom } from "./seeded-random.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import { SimulatedNetwork } from "./simulated-network.ts";

async function connected(seed: number) {
  const clock = new SimulatedClock();
  const network = new SimulatedNetwork({ clock, random: new SeededRandom(seed), delayMsMax: 3 });
  const server = network.host();
  const client = network.host();
  const got = { text: "", ends: 0 };
  await server.listen("a", (channel) => {
    channel.read({ data: (bytes) => (got.text += String(bytes)), closed: () => got.ends++ });
  });
  return { clock, server, client, got, channel: await client.connect("a") };
}

test("SimulatedNetwork delivers all bytes in order, asynchronously", async () => {
  const { clock, channel, got } = await connected(1);
  for (const word of ["one ", "two ", "three"]) channel.write(Buffer.from(word));
  assert.deepEqual([got.text, channel.waitingBytes], ["", 13]);
  await clock.advance(10);
  assert.deepEqual(got, { text: "one two three", ends: 0 });
});

test("any prefix of the last bytes that a process sent may arrive", async () => {
  const beginnings = ["", "a", "ab", "abc", "abcd", "abcde", "abcdef"];
  const seen = new Set<string>();
  // The five rarest outcomes have a probability of 1/39 each, so 1,000 samples miss one with p =
  // 3e-11.
  for (const seed of seeds(1_000)) {
    const { clock, client, channel, got } = await connected(seed);
    channel.write(Buffer.from("abcdef"));
    client.die();
    await clock.advance(10);
    assert.ok("abcdef".startsWith(got.text) && got.ends === 1);
    await assert.rejects(client.connect("a"));
    if (seen.add(got.text).size === beginnings.length) break;
  }
  assert.deepEqual([...seen].sort(), beginnings);
});
