import assert from "node:assert/strict";
import { test } from "node:test";
import { CallFlowControl, MESSAGE_OVERHEAD_BYTES, FLOW_WINDOW_BYTES } from "./call-flow.ts";
import { envelopeKinds } from "./envelope.ts";
import type { Envelope } from "./envelope.ts";

const quarter = Buffer.alloc(FLOW_WINDOW_BYTES / 4 - MESSAGE_OVERHEAD_BYTES);

function connected() {
  const read: (number | "end")[] = [];
  const reader = {
    onMessage: ({ length }: Buffer) => void read.push(length),
    onEnd: () => void read.push("end"),
  };
  const toReceiver = ({ bytes }: Envelope) => assert.ok(receiver.receive(bytes));
  const toSender = ({ kind, number }: Envelope) => {
    assert.equal(kind, envelopeKinds.read);
    queueMicrotask(() => sender.wasRead(number));
  };
  const sender: CallFlowControl = new CallFlowControl(1, { add: toReceiver }, reader);
  const receiver: CallFlowControl = new CallFlowControl(1, { add: toSender }, reader);
  return { sender, receiver, read };
}

test("a sender stops at the window, and resumes as the receiver reads", async () => {
  const { sender, receiver } = connected();
  let sent = 0;
  const send = (): void => {
    sent++;
    sender.send(quarter, send);
  };
  send();
  assert.equal(sent, 4);
  assert.equal(receiver.receive(quarter), false);
  receiver.want();
  await Promise.resolve();
  assert.equal(sent, 5);
});

test("the end follows the messages, and no message is accepted after it", () => {
  const { sender, receiver, read } = connected();
  sender.send(Buffer.of(1), undefined);
  sender.send(Buffer.of(), undefined);
  receiver.receiveEnd();
  receiver.want();
  assert.deepEqual(read, [1]);
  receiver.want();
  assert.deepEqual(read, [1, 0, "end"]);
  assert.equal(receiver.receive(Buffer.of()), false);
});
