import assert from "node:assert/strict";
import { test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { messageCodecByName } from "../messages/proto-file.ts";
import {
  decodeMetadata,
  encodeEnvelopes,
  encodeMetadata,
  EnvelopeReader,
  envelopeKinds,
} from "./envelope.ts";
import type { Envelope } from "./envelope.ts";

const bytes = fc.uint8Array({ maxLength: 300 }).map((each) => Buffer.from(each));
const anEnvelope = fc.record({
  call: fc.maxSafeNat(),
  kind: fc.constantFrom(...Object.values(envelopeKinds)),
  bytes,
  number: fc.maxSafeNat(),
  metadata: fc.string().map((text) => Buffer.from(text)),
});

function readAll(message: Buffer): Envelope[] {
  const reader = new EnvelopeReader(message);
  const all: Envelope[] = [];
  for (let next = reader.next(); next !== undefined; next = reader.next()) all.push(next);
  return all;
}

test("envelopes are encoded and decoded as the proto file defines", () => {
  const codec = messageCodecByName("Envelopes");
  const names = Object.keys(envelopeKinds).map((name) => name.toUpperCase());
  const property = fc.property(fc.array(anEnvelope), (made) => {
    const all = made.map((each) => ({ ...each }));
    const envelopes = all.map((each) => {
      return { ...each, kind: names[each.kind - 1], metadata: each.metadata.toString() };
    });
    assert.deepEqual(readAll(codec.serialize({ envelopes })), all);
    assert.deepEqual(codec.deserialize(encodeEnvelopes(all)), { envelopes });
  });
  fc.assert(property);
});

test("arbitrary bytes are decoded or rejected with INVALID_ARGUMENT", () => {
  const property = fc.property(fc.array(anEnvelope), bytes, fc.nat(), (all, noise, at) => {
    const message = encodeEnvelopes(all);
    noise.copy(message, at % (message.length + 1));
    try {
      for (const each of readAll(message)) decodeMetadata(each.metadata);
    } catch (error) {
      assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
    }
  });
  fc.assert(property, { numRuns: 500 });
});

test("metadata keeps repeated and binary values, and has a limit", () => {
  const metadata = new Metadata();
  metadata.add("tracestate", "a=1");
  metadata.add("tracestate", "b:2");
  metadata.set("warning-bin", Buffer.from("ü\n"));
  assert.deepEqual(decodeMetadata(encodeMetadata(metadata)).toJSON(), metadata.toJSON());
  assert.throws(() => decodeMetadata(Buffer.alloc(70_000)), { code: "TOO_LARGE" });
});
