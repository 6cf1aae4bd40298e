import assert from "node:assert/strict";
import { test } from "node:test";
import {
  topicSettingsToRequest,
  scheduleInputToRequest,
  deadLetterFromMessage,
  deadLetterToMessage,
  eventToMessage,
  partitionInfoFromMessage,
  partitionInfoToMessage,
  scheduleInputFromRequest,
  scheduleToMessage,
  scheduleFromMessage,
  eventFromMessage,
  topicInfoFromMessage,
  topicInfoToMessage,
  topicSettingsFromRequest,
  fieldIfSet,
} from "./convert-messages.ts";
import type {
  ConfigureTopicRequest,
  CreateScheduleRequest,
  DeadLetterMessage,
  EventMessage,
  PartitionInfoMessage,
  ScheduleMessage,
  TopicInfoMessage,
} from "./messages.ts";
import { messageCodecByName } from "./proto-file.ts";

/** Encodes a message and decodes it again. */
function overTheWire<Message extends object>(name: string, message: Message): Message {
  const codec = messageCodecByName(name);
  return codec.deserialize(codec.serialize(message)) as Message;
}

const event = {
  topic: "t",
  id: "a",
  at: 5,
  payload: Buffer.from("x"),
  meta: { k: "v" },
  createdAt: 6,
  partition: 7,
  offset: Number.MAX_SAFE_INTEGER,
};

test("eventFromMessage undoes eventToMessage, deadLetterFromMessage undoes deadLetterToMessage", () => {
  assert.deepEqual(
    eventFromMessage(overTheWire<EventMessage>("Event", eventToMessage(event))),
    event,
  );
  const letter = { ...event, group: "g", attempts: 3, lastError: "boom", deadAt: 9 };
  const message = overTheWire<DeadLetterMessage>("DeadLetter", deadLetterToMessage(letter));
  assert.deepEqual(deadLetterFromMessage(message), letter);
});

test("partitionInfoFromMessage undoes partitionInfoToMessage", () => {
  const info = {
    topic: "t",
    partition: 2,
    highWatermark: 0,
    firstOffset: 0,
    lastOffset: -1,
    bytes: 5,
  };
  const message = overTheWire<PartitionInfoMessage>("PartitionInfo", partitionInfoToMessage(info));
  assert.deepEqual(partitionInfoFromMessage(message), info);
});

const settings = {
  partitions: 8,
  retentionMs: 0,
  retentionBytes: 1,
  dedupTtlMs: 2,
  maxAttempts: 3,
  ackTimeoutMs: 4,
  retryBackoffMs: 5,
  deadLetterRetentionMs: 6,
};

test("topicInfoFromMessage undoes topicInfoToMessage", () => {
  const info = { ...settings, topic: "t", createdAt: 9, paused: true, pending: 10 };
  assert.deepEqual(
    topicInfoFromMessage(overTheWire<TopicInfoMessage>("TopicInfo", topicInfoToMessage(info))),
    info,
  );
});

test("topicSettingsFromRequest undoes topicSettingsToRequest: 0 is a value, absent is not", () => {
  for (const some of [settings, { retentionMs: 0 }, {}]) {
    const request = topicSettingsToRequest("t", some);
    const sent = overTheWire<ConfigureTopicRequest>("ConfigureTopicRequest", request);
    assert.equal(sent.topic, "t");
    assert.deepEqual(topicSettingsFromRequest(sent), some);
  }
});

const input = { topic: "t", name: "n", cron: "* * * * *", payload: Buffer.from("x"), meta: {} };
const whole = {
  ...input,
  timeZone: "Europe/Berlin",
  startAt: 1,
  endAt: 2,
  jitterMs: 3,
  missed: "fire-all" as const,
};

test("scheduleInputFromRequest undoes scheduleInputToRequest", () => {
  for (const some of [input, whole]) {
    const request = scheduleInputToRequest(some);
    const sent = overTheWire<CreateScheduleRequest>("CreateScheduleRequest", request);
    assert.deepEqual(scheduleInputFromRequest(sent), some);
  }
});

test("scheduleFromMessage undoes scheduleToMessage", () => {
  const state = { paused: true, runs: 4 };
  const bare = { ...input, ...state, timeZone: "UTC", jitterMs: 0, missed: "skip" as const };
  for (const some of [bare, { ...whole, ...state, nextAt: 7 }]) {
    assert.deepEqual(
      scheduleFromMessage(overTheWire<ScheduleMessage>("Schedule", scheduleToMessage(some))),
      some,
    );
  }
});

test("fieldIfSet omits values that mean unset", () => {
  assert.deepEqual(fieldIfSet("a", 0), {});
  assert.deepEqual(fieldIfSet("a", ""), {});
  assert.deepEqual(fieldIfSet("a", undefined), {});
  assert.deepEqual(fieldIfSet("a", -1), { a: -1 });
});
