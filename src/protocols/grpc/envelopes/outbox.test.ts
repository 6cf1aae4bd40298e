import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createEnvelope, envelopeKinds, envelopeSize } from "./envelope.ts";
import { EnvelopeOutbox } from "./outbox.ts";

function newOutbox() {
  const writes: { readonly length: number; readonly sent: () => void }[] = [];
  const outbox = new EnvelopeOutbox({
    write: ({ length }, sent) => void writes.push({ length, sent }),
    onEmpty: () => {},
  });
  return { outbox, writes, lengths: () => writes.map(({ length }) => length) };
}

const small = createEnvelope(1, envelopeKinds.end);

test("envelopes added in one tick, or during a write, share a message", async () => {
  const { outbox, writes, lengths } = newOutbox();
  outbox.add(small);
  await Promise.resolve();
  outbox.add(small);
  await turn();
  for (let count = 0; count < 3; count++) {
    outbox.add(small);
    await turn();
  }
  assert.deepEqual([lengths(), outbox.bytes], [[2 * envelopeSize(small)], 3 * envelopeSize(small)]);
  writes[0]?.sent();
  assert.deepEqual(lengths(), [2 * envelopeSize(small), 3 * envelopeSize(small)]);
  assert.equal(outbox.isEmpty, false);
  writes[1]?.sent();
  assert.equal(outbox.isEmpty, true);
});

test("a large envelope has a message of its own", async () => {
  const { outbox, writes, lengths } = newOutbox();
  const large = createEnvelope(1, envelopeKinds.message, { bytes: Buffer.alloc(300_000) });
  for (const each of [small, large, small]) outbox.add(each);
  await turn();
  for (const { sent } of writes) sent();
  assert.deepEqual(lengths(), [small, large, small].map(envelopeSize));
});
