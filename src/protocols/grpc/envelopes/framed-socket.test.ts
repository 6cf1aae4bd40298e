import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import type { Duplex } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SimulatedClock } from "../../../ports/simulated-clock.ts";
import { FramedSocket } from "./framed-socket.ts";
import { frameKinds } from "./socket-frames.ts";
import type { Frame } from "./socket-frames.ts";

const keepalive = { everyMs: 5_000, timeoutMs: 10_000 };
const silent = "Connection dropped: no answer to a ping";

function attach(socket: Duplex, clock: SimulatedClock) {
  const reader = {
    wantsFrame: true,
    texts: [] as string[],
    closeReason: undefined as string | undefined,
    onFrame: ({ payload }: Frame) => void reader.texts.push(payload.toString()),
    onClose: (reason: string) => void (reader.closeReason = reason),
  };
  const frames = new FramedSocket(socket, reader, { clock, keepalive, payloadBytesMax: 1e6 });
  const send = (text: string, sent?: () => void): void => {
    frames.send(frameKinds.message, Buffer.from(text), sent);
  };
  return { reader, frames, send };
}

function connected() {
  const clock = new SimulatedClock();
  const [near, far] = duplexPair();
  /** Advances in steps, so that the streams can deliver in between. */
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 1_000) await clock.advance(1_000).then(turn);
  };
  return { clock, near: attach(near, clock), far, pass };
}

test("FramedSocket keeps an idle connection whose peer answers pings", async () => {
  const { clock, near, far, pass } = connected();
  const peer = attach(far, clock);
  await pass(60_000);
  assert.deepEqual([near.reader.closeReason, peer.reader.closeReason], [undefined, undefined]);
});

test("FramedSocket drops a peer that does not answer a ping", async () => {
  const { near, far, pass } = connected();
  far.resume();
  await pass(keepalive.everyMs + keepalive.timeoutMs - 1_000);
  assert.equal(near.reader.closeReason, undefined);
  await pass(2_000);
  assert.equal(near.reader.closeReason, silent);
});

test("FramedSocket holds a sender back for long, without losing the connection", async () => {
  const { clock, near, far, pass } = connected();
  const peer = attach(far, clock);
  near.reader.wantsFrame = false;
  const texts = ["a", "b", "c", "d", "e"].map((letter) => letter.repeat(100_000));
  let sentCount = 0;
  for (const text of texts) peer.send(text, () => sentCount++);
  await pass(60_000);
  assert.ok(sentCount < 3, `${sentCount} frames were sent`);
  near.reader.wantsFrame = true;
  near.frames.read();
  await pass(1_000);
  assert.deepEqual(near.reader.texts, texts);
  assert.deepEqual([near.reader.closeReason, peer.reader.closeReason], [undefined, undefined]);
});

test("FramedSocket that has stopped reading drops a peer that does not read either", async () => {
  const { near, far, pass } = connected();
  near.reader.wantsFrame = false;
  far.write("unread");
  near.send("x".repeat(100_000));
  await pass(keepalive.everyMs + keepalive.timeoutMs + 1_000);
  assert.equal(near.reader.closeReason, silent);
});

test("FramedSocket does not pile up pongs for a peer that only sends pings", async () => {
  const [near, far] = duplexPair();
  attach(near, new SimulatedClock());
  near.cork();
  const pings = Buffer.alloc(500, Buffer.from([frameKinds.ping, 0, 0, 0, 0]));
  for (let count = 0; count < 100; count++) {
    far.write(pings);
    await turn();
  }
  assert.equal(near.writableLength, 5);
});
