import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { allocateFrame, encodeFrame, frameKinds, FrameParser } from "./socket-frames.ts";
import type { Frame } from "./socket-frames.ts";

const PAYLOAD_BYTES_MAX = 5_000;

const bytes = fc.uint8Array({ maxLength: 300 }).map((each) => Buffer.from(each));
const aFrame = fc.oneof(
  fc.record({ kind: fc.constantFrom(frameKinds.message, frameKinds.status), payload: bytes }),
  fc.record({ kind: fc.constant(frameKinds.ping), payload: fc.constant(Buffer.alloc(0)) }),
);
const chunkSizes = fc.array(fc.integer({ min: 1, max: 200 }), { minLength: 1 });

function encodeAll(frames: readonly Frame[]): Buffer {
  return Buffer.concat(frames.map(({ kind, payload }) => encodeFrame(kind, payload)));
}

/** Feeds the stream in chunks of the given sizes. Returns the frames, or the error's code. */
function parse(stream: Buffer, sizes: readonly number[]): (Frame | string)[] {
  const parser = new FrameParser(PAYLOAD_BYTES_MAX);
  const found: (Frame | string)[] = [];
  try {
    for (let at = 0, count = 0; at < stream.length; count++) {
      parser.push(stream.subarray(at, (at += sizes[count % sizes.length] ?? 1)));
      for (let next = parser.next(); next !== undefined; next = parser.next()) found.push(next);
      assert.ok(parser.bufferedBytes < PAYLOAD_BYTES_MAX);
    }
  } catch (error) {
    if (!isCronosError(error)) throw error;
    found.push(error.code);
  }
  return found;
}

test("FrameParser returns the encoded frames, however the bytes are split", () => {
  const property = fc.property(fc.array(aFrame), chunkSizes, (made, sizes) => {
    const frames = made.map((each) => ({ ...each }));
    assert.deepEqual(parse(encodeAll(frames), sizes), frames);
  });
  fc.assert(property);
});

test("FrameParser parses or rejects damaged bytes, whatever the chunks are", () => {
  const property = fc.property(fc.array(aFrame), bytes, fc.nat(), chunkSizes, (...given) => {
    const [frames, noise, at, sizes] = given;
    const stream = encodeAll(frames);
    noise.copy(stream, at % (stream.length + 1));
    assert.deepEqual(parse(stream, sizes), parse(stream, [stream.length]));
  });
  fc.assert(property, { numRuns: 500 });
});

test("FrameParser joins a frame of the maximum size from single bytes", () => {
  const payload = Buffer.from(Array.from({ length: PAYLOAD_BYTES_MAX }, (_, at) => at % 251));
  const frames = [1, 2].map(() => ({ kind: frameKinds.message, payload }));
  assert.deepEqual(parse(encodeAll(frames), [1]), frames);
});

test("FrameParser rejects a bad header before its payload arrives", () => {
  const tooLong = allocateFrame(frameKinds.message, PAYLOAD_BYTES_MAX + 1, 0);
  assert.deepEqual(parse(tooLong, [1]), ["TOO_LARGE"]);
  assert.deepEqual(parse(allocateFrame(frameKinds.ping, 1, 0), [1]), ["TOO_LARGE"]);
  // This is the first byte of every HTTP/2 server.
  assert.deepEqual(parse(Buffer.from([0]), [1]), ["INVALID_ARGUMENT"]);
});
