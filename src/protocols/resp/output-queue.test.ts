import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { OutputQueue, OutputFlushScheduler } from "./output-queue.ts";

function fixture() {
  const stream = new PassThrough();
  const calls: string[] = [];
  // The queue uses only the stream methods of a socket, so any stream can stand in.
  const writes = new OutputFlushScheduler((run) => setImmediate(run));
  const output = new OutputQueue(stream as unknown as Socket, writes, {
    onRoom: () => calls.push("room"),
    onEmpty: () => calls.push("empty"),
  });
  const sent = (): string => String((stream.read() as Buffer | null) ?? "");
  return { output, stream, sent, calls };
}

function pending() {
  let resolve = (): void => {};
  let reject = (_error: Error): void => {};
  const promise = new Promise<void>((done, failed) => {
    resolve = done;
    reject = failed;
  });
  return { promise, resolve, reject };
}

const never = (): Buffer => assert.fail("Nothing was lost");

test("OutputQueue sends ready output at the end of the tick, and delayed output in order", async () => {
  const { output, sent, calls } = fixture();
  const first = pending();
  const second = pending();
  output.add(Buffer.from("a"));
  output.add(Buffer.from("A"));
  assert.equal(sent(), "");
  assert.equal(output.empty, false);
  await turn();
  assert.equal(sent(), "aA");
  assert.deepEqual(calls.splice(0), ["room", "empty"]);
  output.addWhen(first.promise, Buffer.from("b"), never);
  output.add(Buffer.from("c"));
  output.addWhen(second.promise, Buffer.from("d"), never);
  assert.equal(output.bytes, 3);
  second.resolve();
  await turn();
  assert.equal(sent(), "");
  assert.deepEqual(calls, []);
  first.resolve();
  await turn();
  await turn();
  assert.equal(sent(), "bcd");
  assert.deepEqual(calls, ["room", "empty"]);
  assert.equal(output.empty, true);
  assert.equal(output.bytes, 0);
});

test("OutputQueue sends a replacement for replies whose writes were lost", async () => {
  const { output, sent } = fixture();
  const lost = pending();
  output.addWhen(lost.promise, Buffer.from("+OK"), (error) => Buffer.from(String(error)));
  output.add(Buffer.from("!"));
  lost.reject(new Error("Lost"));
  await turn();
  await turn();
  assert.equal(sent(), "Error: Lost!");
  assert.equal(output.bytes, 0);
});

test("OutputQueue.whenSent() reports whether the output added so far was sent", async () => {
  const { output, sent } = fixture();
  const calls: string[] = [];
  const wait = pending();
  output.addWhen(wait.promise, Buffer.from("a"), never);
  output.whenSent((isSent) => calls.push(`a ${isSent}`));
  await turn();
  assert.equal(calls.length, 0);
  wait.resolve();
  await turn();
  await turn();
  assert.equal(sent(), "a");
  output.add(Buffer.from("b"));
  output.whenSent((isSent) => calls.push(`b ${isSent}`));
  output.ended();
  assert.deepEqual(calls, ["a true", "b false"]);
});

test("OutputQueue writes large buffers without copying them, and reports when all are sent", async (t) => {
  const { output, stream } = fixture();
  const write = t.mock.method(stream, "write");
  const buffers = ["a", "b", "c"].map((letter) => Buffer.alloc(100_000, letter));
  for (const bytes of buffers) output.add(bytes);
  const reports: boolean[] = [];
  output.whenSent((isSent) => reports.push(isSent));
  await turn();
  assert.deepEqual(
    write.mock.calls.map((call) => buffers.indexOf(call.arguments[0] as Buffer<ArrayBuffer>)),
    [0, 1, 2],
  );
  assert.deepEqual([output.bytes, reports], [300_000, []]);
  stream.resume();
  await turn();
  assert.deepEqual([output.bytes, reports], [0, [true]]);
});
