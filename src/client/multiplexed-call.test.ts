import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { fakeExchange } from "../../test/support/fake-exchange.ts";
import { createEnvelope, envelopeKinds } from "../protocols/grpc/envelopes/envelope.ts";

const message = (text: string) =>
  createEnvelope(1, envelopeKinds.message, { bytes: Buffer.from(text) });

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
  answer(createEnvelope(1, envelopeKinds.refused));
  assert.deepEqual([heard, plain.length], [[status.UNAVAILABLE], 1]);
});

test("a failure comes after the messages that were received before it", async () => {
  const { begin, answer } = fakeExchange();
  const { call, heard } = begin("/a");
  answer(
    message("a"),
    message("b"),
    createEnvelope(1, envelopeKinds.status, { number: status.ABORTED }),
  );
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
  answer(createEnvelope(1, envelopeKinds.status));
  call.startRead();
  await turn();
  assert.deepEqual(heard, [status.CANCELLED]);
});
