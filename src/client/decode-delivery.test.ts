import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeDelivery } from "../../test/support/fake-encoded-events.ts";
import { encodeDelivery, encodeResumeId } from "../protocols/grpc/messages/encode-delivery.ts";
import { decodeSingleDelivery } from "./decode-delivery.ts";

test("decodeSingleDelivery reads what encodeDelivery wrote", () => {
  const delivery = decodeSingleDelivery(encodeDelivery(fakeDelivery("delivery", ["größer"])));
  assert.ok(delivery?.event !== undefined);
  const { event, ...rest } = delivery;
  const lease = { attempt: 1, ackTimeoutMs: 30_000 };
  assert.deepEqual(rest, { deliveryId: "delivery", ...lease, resumeId: "" });
  assert.deepEqual([event.id, event.topic, event.at], ["größer", "t", 0]);
  assert.deepEqual([event.createdAt, event.offset, event.partition], [1_700_000_000_000, 0, 3]);
  assert.equal(Buffer.from(event.payload).toString(), "größer");
});

test("decodeSingleDelivery decodes a revocation", () => {
  const message = encodeDelivery({ deliveryId: "d", revoked: "Event was cancelled" });
  const expected = { event: undefined, deliveryId: "d", revoked: "Event was cancelled" };
  assert.deepEqual(decodeSingleDelivery(message), expected);
});

test("decodeSingleDelivery decodes the resume id of a private subscription", () => {
  const message = Buffer.concat([encodeDelivery(fakeDelivery("d", ["a"])), encodeResumeId("r")]);
  const delivery = decodeSingleDelivery(message);
  assert.ok(delivery?.event !== undefined);
  assert.deepEqual([delivery.deliveryId, delivery.resumeId], ["d", "r"]);
  const start = { event: undefined, deliveryId: "", resumeId: "r" };
  assert.deepEqual(decodeSingleDelivery(encodeResumeId("r")), start);
});

test("decodeSingleDelivery returns undefined for a batch", () => {
  assert.equal(decodeSingleDelivery(encodeDelivery(fakeDelivery("d", ["a", "b"]))), undefined);
});
