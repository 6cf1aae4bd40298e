import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import type { ClientSocket } from "../../open-port.ts";
import { GREETING_MS_MAX, GreetingDetector } from "./greeting-detector.ts";
import { socketGreeting } from "./socket-frames.ts";

const greeting = socketGreeting.toString("latin1");

/** Sends the chunks, and records the chosen protocol with the bytes that it reads. */
async function detect(chunks: readonly string[]) {
  const clock = new SimulatedClock();
  const found = { protocol: "", text: "" };
  const serve = (protocol: string) => (socket: ClientSocket) => {
    found.protocol += protocol;
    socket.on("data", (chunk: Buffer) => (found.text += chunk.toString("latin1")));
  };
  const protocols = { envelopes: serve("envelopes"), http2: serve("http2") };
  const detector = new GreetingDetector({ clock, ...protocols });
  const [client, accepted] = duplexPair();
  detector.take(accepted as ClientSocket);
  for (const chunk of chunks) {
    client.write(chunk, "latin1");
    await turn();
  }
  return { found, clock, detector };
}

const otherVersion = `${greeting.slice(0, -1)}\x02`;
const emptySettings = `${greeting.slice(0, 24)}\0\0\0`;
const cases = [
  ["a greeting and more", [`${greeting}more`], "envelopes", "more"],
  ["a greeting in single bytes", [...greeting, "more"], "envelopes", "more"],
  ["a greeting of another version", [...otherVersion], "http2", otherVersion],
  ["the start of HTTP/2", [emptySettings.slice(0, 24), "\0\0\0"], "http2", emptySettings],
  ["one other byte", ["G"], "http2", "G"],
] as const;
for (const [name, chunks, protocol, text] of cases) {
  test(`GreetingDetector passes ${name} to ${protocol}`, async () => {
    const { found, clock } = await detect(chunks);
    assert.deepEqual(found, { protocol, text });
    await clock.advance(GREETING_MS_MAX);
    assert.equal(found.protocol, protocol);
  });
}

test("GreetingDetector passes an undecided connection to HTTP/2 in time, or at stop()", async () => {
  const [late, stopped] = await Promise.all([detect(["PRI"]), detect(["PRI"])]);
  assert.deepEqual([late.found.protocol, stopped.found.protocol], ["", ""]);
  await late.clock.advance(GREETING_MS_MAX);
  stopped.detector.stop();
  await turn();
  for (const { found } of [late, stopped]) {
    assert.deepEqual(found, { protocol: "http2", text: "PRI" });
  }
});
