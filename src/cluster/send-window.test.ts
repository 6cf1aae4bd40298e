/** Tests the flow control of many streams together, on a simulated link of 100 Mbit/s. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startLinkedNodes } from "../../test/support/linked-nodes.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { interNodeFrameKinds } from "./inter-node-stream.ts";
import { SendWindow } from "./send-window.ts";

const KB = 1024;
const MB = 1024 * KB;

for (const release of ["this release", "a release that knows no probes"]) {
  test(`a burst on many streams delays other messages only briefly, with ${release}`, async () => {
    const { clock, link, open } = startLinkedNodes();
    // Such a release rejects a probe like a stream for any other port that it does not have.
    if (release !== "this release") {
      link.alter = (message) => {
        if (interNodeFrameKinds[message[0] ?? 0] !== "open") return message;
        const text = message.toString("latin1").replace('"port":""', '"port":"unknown"');
        return Buffer.from(text, "latin1");
      };
    }
    const streams = await open(60);
    for (const { near } of streams) near.write(Buffer.alloc(200 * KB));
    await clock.advance(500);
    assert.ok(
      streams.every(({ receivedBytes }) => receivedBytes > 0),
      "Streams must take turns",
    );
    // The link needs 983 ms for all data, so the window must keep it busy.
    await clock.advance(550);
    assert.ok(streams.every(({ receivedBytes }) => receivedBytes === 200 * KB));
    assert.ok(link.delayMsMax < 100, `A message has waited for ${link.delayMsMax} ms`);
  });
}

test("a burst of small frames is limited too", async () => {
  const { clock, link, open } = startLinkedNodes();
  const streams = await open(400);
  for (const { near } of streams) near.write(Buffer.alloc(10 * KB));
  await clock.advance(400);
  assert.ok(streams.every(({ receivedBytes }) => receivedBytes === 10 * KB));
  assert.ok(link.delayMsMax < 100, `A message has waited for ${link.delayMsMax} ms`);
});

test("a small call does not wait for a frame of each large transfer", async () => {
  const { clock, open, openOne } = startLinkedNodes();
  const small = await openOne();
  for (const { near } of await open(100)) near.write(Buffer.alloc(200 * KB));
  for (let calls = 1; calls <= 5; calls++) {
    small.near.write("x");
    await clock.advance(100);
    assert.equal(small.receivedBytes, calls);
  }
});

test("streams that nobody reads hold little memory, and block no other stream", async () => {
  const { clock, open, openOne } = startLinkedNodes();
  const value = Buffer.alloc(2 * MB);
  const stalled = await open(40);
  for (const { near, far } of stalled) {
    far.pause();
    near.write(value);
  }
  await clock.advance(4_000);
  const unread = stalled.reduce((sum, { far }) => sum + far.readableLength, 0);
  assert.equal(unread, 16 * MB + 24 * 256 * KB);
  const moving = await openOne();
  moving.near.write(value);
  await clock.advance(250);
  assert.equal(moving.receivedBytes, value.length);
  for (const { far } of stalled) far.resume();
  await clock.advance(6_000);
  assert.ok(stalled.every(({ receivedBytes }) => receivedBytes === value.length));
});

test("a stream stops being ahead when its data is read or it is closed", async () => {
  for (const end of ["resume", "destroy"] as const) {
    const { clock, open, openOne } = startLinkedNodes();
    const last = await openOne();
    const first = await open(16);
    for (const { near, far } of first) {
      far.pause();
      near.write(Buffer.alloc(300 * KB));
    }
    await clock.advance(1_000);
    for (const { far } of first) far[end]();
    await clock.advance(100);
    last.far.pause();
    last.near.write(Buffer.alloc(2 * MB));
    await clock.advance(1_000);
    assert.equal(last.far.readableLength, MB, end);
  }
});

test("stalled readers do not slow down a stream that is read", async () => {
  const { clock, link, open, openOne } = startLinkedNodes();
  const moving = await openOne();
  const stalled = await open(20);
  link.latencyMs = 25;
  const timeTransfer = async (): Promise<number> => {
    const [since, total] = [clock.monotonic(), moving.receivedBytes + 4 * MB];
    moving.near.write(Buffer.alloc(4 * MB));
    while (moving.receivedBytes < total) await clock.advance(10);
    return clock.monotonic() - since;
  };
  const aloneMs = await timeTransfer();
  for (const { near, far } of stalled) {
    far.pause();
    near.write(Buffer.alloc(2 * MB));
  }
  await clock.advance(3_000);
  // The first transfer needs one more round trip to show that it is read.
  for (const extraMs of [60, 10]) {
    const ms = await timeTransfer();
    assert.ok(ms <= aloneMs + extraMs, `It took ${ms} ms, and ${aloneMs} ms alone`);
  }
  for (const { far } of stalled) far.resume();
  await clock.advance(3_000);
  assert.ok(stalled.every(({ receivedBytes }) => receivedBytes === 2 * MB));
});

test("lost frames, probes and answers take no room for good", async () => {
  for (const lostTo of ["near", "far"]) {
    const { clock, link, open, openOne } = startLinkedNodes();
    const survivor = await openOne();
    const others = await open(8);
    link.alter = (message, to) => (to === lostTo ? undefined : message);
    for (const { near } of others) near.write(Buffer.alloc(200 * KB));
    survivor.near.write(Buffer.alloc(MB));
    await clock.advance(1_000);
    assert.equal(survivor.receivedBytes, 0);
    link.alter = (message) => message;
    await clock.advance(500);
    assert.equal(survivor.receivedBytes, MB);
  }
});

test("a node that has vanished gets no more probes, and its successor an empty window", async () => {
  const { clock, link, open, openOne } = startLinkedNodes();
  const streams = await open(8);
  let lostCount = 0;
  link.alter = () => void lostCount++;
  for (const { near } of streams) near.write(Buffer.alloc(MB));
  await clock.advance(20_000);
  assert.ok(streams.every(({ near }) => near.destroyed));
  lostCount = 0;
  await clock.advance(20_000);
  assert.equal(lostCount, 0);
  link.alter = (message) => message;
  const next = await openOne();
  next.near.write(Buffer.alloc(MB));
  await clock.advance(100);
  assert.equal(next.receivedBytes, MB);
});

test("the window grows on a fast link with a long round trip, and shrinks again", async () => {
  const clock = new SimulatedClock();
  const window: SendWindow = new SendWindow(clock, (sentBytes) => {
    clock.after(20, () => window.confirm(sentBytes));
  });
  const fill = async (): Promise<number> => {
    let bytes = 0;
    for (; !window.mustWait; bytes += 64 * KB) window.addSent(64 * KB);
    await clock.advance(20);
    return bytes;
  };
  assert.equal(await fill(), MB);
  for (let trip = 0; trip < 10; trip++) await fill();
  assert.equal(await fill(), 4 * MB);
  await clock.advance(10_000);
  await fill();
  assert.equal(await fill(), MB);
});

test("requests that are postponed after their first bytes do not take each other's places", async () => {
  const { clock, openOne } = startLinkedNodes();
  const chatty = await openOne();
  const postponed = [];
  for (let count = 0; count < 40; count++) {
    const stream = await openOne();
    // A server reads this much before it finds that a request is large.
    stream.far.on("data", () => stream.receivedBytes > 256 * KB && stream.far.pause());
    stream.near.write(Buffer.alloc(2 * MB));
    postponed.push(stream);
    await clock.advance(150);
    // This stream gets credit but needs no place, so it must not free one for the next request.
    chatty.near.write(Buffer.alloc(128 * KB));
    await clock.advance(50);
  }
  const ahead = postponed.filter(({ far }) => far.readableLength > 256 * KB);
  assert.equal(ahead.length, 16);
});
