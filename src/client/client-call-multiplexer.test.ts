import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { fakeExchange } from "../../test/support/fake-exchange.ts";
import { createEnvelope, envelopeKinds } from "../protocols/grpc/envelopes/envelope.ts";
import { MULTIPLEXER_IDLE_TIMEOUT_MS } from "./client-call-multiplexer.ts";

test("an exchange ends when it has had no calls for a while, and only then", async () => {
  const { exchange, begin, answer, clock, plain } = fakeExchange();
  for (let call = 1; call <= 6; call++) {
    begin("/short");
    answer(createEnvelope(call, envelopeKinds.status));
    await clock.advance(MULTIPLEXER_IDLE_TIMEOUT_MS / 2);
  }
  begin("/long");
  await clock.advance(10 * MULTIPLEXER_IDLE_TIMEOUT_MS);
  assert.equal(exchange.isOpen, true);
  answer(createEnvelope(7, envelopeKinds.status));
  await clock.advance(2 * MULTIPLEXER_IDLE_TIMEOUT_MS);
  assert.deepEqual([exchange.isOpen, plain[0]?.steps.at(-1)], [false, "cancel"]);
});

test("calls in progress continue when the server announces its shutdown", () => {
  const { exchange, begin, answer, plain } = fakeExchange();
  const { heard } = begin("/a");
  answer(createEnvelope(0, envelopeKinds.refused));
  assert.deepEqual([exchange.isOpen, plain[0]?.steps.includes("cancel")], [false, false]);
  answer(createEnvelope(1, envelopeKinds.status));
  assert.deepEqual([heard, plain[0]?.steps.at(-1)], [[status.OK], "cancel"]);
});

for (const code of [status.OK, status.UNIMPLEMENTED]) {
  test(`calls are restarted if their exchange ends with ${status[code]}`, () => {
    const { begin, end, plain } = fakeExchange();
    const { call, heard, send } = begin("/a");
    send("request");
    call.halfClose();
    end(code);
    assert.deepEqual([plain[1]?.steps, heard], [["/a", "request", "end"], []]);
  });
}

test("the calls of a broken exchange fail and are not restarted", () => {
  const { begin, end, plain } = fakeExchange();
  const { heard, send } = begin("/a");
  send("request");
  end(status.UNAVAILABLE);
  assert.deepEqual([heard, plain.length], [[status.UNAVAILABLE], 1]);
});
