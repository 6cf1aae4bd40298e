import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../../base/errors.ts";
import type { EventMessage } from "./messages.ts";
import {
  findProtoDefinition,
  messageCodecByName,
  serviceDefinition,
  serviceByFullName,
} from "./proto-file.ts";

test("messageCodecByName() keeps the wire names, and decodes int64 as numbers", () => {
  const codec = messageCodecByName("Event");
  const sent = { message_id: "a", schedule_ts: 2 ** 53 - 1, payload: Buffer.of(1) };
  const read = codec.deserialize(codec.serialize({ ...sent, meta: { k: "v" } }));
  const { message_id, schedule_ts, payload, meta, topic } = { ...read } as EventMessage;
  assert.deepEqual({ message_id, schedule_ts, payload }, sent);
  assert.deepEqual([meta["k"], topic], ["v", ""]);
});

test("serviceDefinition() reports paths and streaming types", () => {
  const { Publish, Subscribe, Replay } = serviceDefinition("EventService");
  assert.equal(Publish?.path, "/cronos_db.EventService/Publish");
  const streams = [Publish, Subscribe, Replay].map((method) => {
    return [method?.requestStream, method?.responseStream];
  });
  assert.deepEqual(streams, [
    [false, false],
    [true, true],
    [false, true],
  ]);
});

test("names that the proto files do not define are not found", () => {
  assert.equal(findProtoDefinition("cronos_db.Nothing"), null);
  assert.throws(
    () => messageCodecByName("Nothing"),
    (error) => isCronosError(error, "INTERNAL"),
  );
  assert.throws(
    () => serviceByFullName("cronos_db.Event"),
    (error) => isCronosError(error, "INTERNAL"),
  );
});
