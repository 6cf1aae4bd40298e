import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../test/support/until.ts";
import { AheadPlaces } from "./ahead-places.ts";
import { InterNodeStream } from "./inter-node-stream.ts";
import type { InterNodeFrame } from "./inter-node-stream.ts";

/** Connects two stream ends. `arrives` decides which frames are delivered. */
function pair(
  arrives: (frame: InterNodeFrame) => boolean,
): readonly [InterNodeStream, InterNodeStream] {
  const ends: InterNodeStream[] = [];
  for (const at of [0, 1]) {
    const send = (frame: InterNodeFrame): void => {
      const payload = Buffer.from(frame.payload);
      if (arrives(frame)) setImmediate(() => ends[1 - at]?.receive({ ...frame, payload }));
    };
    const stream = new InterNodeStream({
      node: "n",
      ends: {},
      isOurs: at === 0,
      send,
      windowFor: () => ({ mustWait: false, wait() {}, cancelWait() {}, addSent() {} }),
      places: new AheadPlaces({ monotonic: () => 0 }),
      onClose() {},
    });
    stream.on("error", () => {});
    ends.push(stream);
  }
  return ends as [InterNodeStream, InterNodeStream];
}

test("InterNodeStream sends no more than the other end reads", async () => {
  let bytes = 0;
  const [near, far] = pair(({ kind, payload }) => {
    if (kind === "data") bytes += payload.length;
    return true;
  });
  const sent = Buffer.alloc(5_000_000, "ab");
  near.end(sent);
  await until(() => bytes >= 1024 * 1024);
  // Delivering a frame takes one tick, so any excess data would have been sent by then.
  for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate);
  assert.equal(bytes, 1024 * 1024);
  const received: Buffer[] = [];
  for await (const chunk of far) received.push(chunk as Buffer);
  assert.deepEqual(Buffer.concat(received), sent);
});

test("InterNodeStream breaks at both ends when a frame is missing", async () => {
  let lost = 0;
  const [near, far] = pair(({ kind }) => kind !== "data" || ++lost !== 2);
  far.resume();
  const closed = Promise.all(
    [near, far].map((end) => {
      return new Promise((resolve) => end.once("close", resolve));
    }),
  );
  near.write("a");
  await new Promise(setImmediate);
  near.write("b");
  await new Promise(setImmediate);
  near.sendKeepAlive();
  await closed;
});

test("InterNodeStream returns a client together with the requests that were still in flight", async () => {
  const [near, far] = pair(() => true);
  const unread = Buffer.alloc(3_000_000, "request\n");
  const state = { user: "ann" };
  near.allowReturn();
  await until(() => far.isReturnable);
  far.write(Buffer.alloc(2_000_000));
  near.write(unread);
  const given = Object.assign(far, { clientState: state }).returnClient();
  let replies = 0;
  near.on("data", (bytes: Buffer) => (replies += bytes.length));
  await Promise.all([given, until(() => near.closed)]);
  assert.deepEqual([replies, near.returned?.state], [2_000_000, state]);
  assert.ok(near.returned?.unread.equals(unread));
});
