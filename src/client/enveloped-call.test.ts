import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { fakeExchange } from "../../test/support/fake-exchange.ts";
import { envelope, kinds } from "../protocols/grpc/envelopes/envelope.ts";

const message = (text: string) => envelope(1, kinds.message, { bytes: Buffer.from(text) });

test("a stream sends only one message until the server accepts the exchange", () => {
  const { begin, end, plain } = fakeExchange();
  const { send } = begin("/a");
  send("first", () => send("second"));
  end(status.UNIMPLEMENTED);
  assert.deepEqual(plain[1]?.steps, ["/a", "first", "second"]);
});

test("a refused call fails if its messages cannot all be resent", () => {
  const { begin, accept, answer, plain } = fakeExchange();
  accept();
  const { send, heard } = begin("/a");
  send("first", () => send("second"));
  answer(envelope(1, kinds.refused));
  assert.deepEqual([heard, plain.length], [[status.UNAVAILABLE], 1]);
});

test("a failure comes after the messages that were received before it", async () => {
  const { begin, answer } = fakeExchange();
  const { call, heard } = begin("/a");
  answer(message("a"), message("b"), envelope(1, kinds.status, { number: status.ABORTED }));
  call.startRead();
  await turn();
  assert.deepEqual(heard, ["a"]);
  call.startRead();
  await turn();
  assert.deepEqual(heard, ["a", "b", status.ABORTED]);
});

test("a cancelled call drops its messages, and has one status", async () => {
  const { begin, answer } = fakeExchange();
  const { call, heard } = begin("/a");
  answer(message("a"));
  call.cancelWithStatus(status.CANCELLED, "");
  call.cancelWithStatus(status.CANCELLED, "");
  answer(envelope(1, kinds.status));
  call.startRead();
  await turn();
  assert.deepEqual(heard, [status.CANCELLED]);
});
