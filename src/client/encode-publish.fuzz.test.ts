import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { EventMessage } from "../protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../protocols/grpc/messages/proto-file.ts";
import { encodePublish, eventValidationError } from "./encode-publish.ts";

const now = Date.UTC(2026, 0, 1);

const input = fc.record({
  topic: fc.string({ maxLength: 300 }),
  id: fc.string({ maxLength: 200, unit: "grapheme" }),
  at: fc.oneof(fc.nat({ max: 1e9 - 1 }), fc.integer({ min: 1e10, max: 2 ** 53 - 1 })),
  payload: fc.oneof(fc.string(), fc.uint8Array({ maxLength: 500 })),
  meta: fc.dictionary(fc.string({ minLength: 1 }), fc.string({ maxLength: 200 }), { maxKeys: 3 }),
});

test("protobufjs decodes the output of encodePublish to the original events", () => {
  const codec = messageCodecByName("PublishBatchRequest");
  fc.assert(
    fc.property(fc.array(input, { maxLength: 5 }), fc.boolean(), (events, allow) => {
      const message = codec.deserialize(encodePublish(events, { allowDuplicate: allow, now }));
      assert.equal(Reflect.get(message, "allow_duplicate"), allow);
      const read = Reflect.get(message, "events") as readonly EventMessage[];
      assert.equal(read.length, events.length);
      read.forEach((each, index) => {
        const { topic, id, at, payload, meta } = events[index] ?? assert.fail();
        assert.deepEqual([each.topic, each.message_id, each.schedule_ts], [topic, id, at]);
        assert.ok(Buffer.from(payload).equals(each.payload));
        assert.deepEqual({ ...each.meta }, { ...meta });
      });
    }),
  );
});

test("encodePublish encodes an invalid event as an empty event at the same position", () => {
  const event = { topic: "t", id: "a", at: 5, payload: "x" };
  const wrong = { ...event, at: 1.5 };
  const codec = messageCodecByName("PublishBatchRequest");
  const inSeconds = { ...event, at: 1_767_225_600 };
  const batch = [event, wrong, inSeconds, { ...event, id: "b" }];
  const options = { allowDuplicate: false, now };
  const request = codec.deserialize(encodePublish(batch, options));
  const events = Reflect.get(request, "events") as readonly EventMessage[];
  assert.deepEqual(
    events.map((each) => each.message_id),
    ["a", "", "", "b"],
  );
  assert.match(eventValidationError(wrong, now)?.message ?? "", /Event at must be an integer/);
  assert.match(eventValidationError(inSeconds, now)?.message ?? "", /looks like seconds/);
  assert.equal(eventValidationError(event, now), undefined);
});
