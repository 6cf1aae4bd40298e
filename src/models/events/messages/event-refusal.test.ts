import assert from "node:assert/strict";
import { test } from "node:test";
import { eventErrorNumber } from "./event-error.ts";
import { invalidEventError } from "./event-refusal.ts";

const event = { topic: "t", id: "é".repeat(129), at: 0, payload: "", meta: { a: "é", b: "" } };

const cases: readonly (readonly [error: number, words: string])[] = [
  [eventErrorNumber.idTooLong, "Event id must have 1 to 128 characters: got 129"],
  [eventErrorNumber.topicTooLong, "Event topic must have 1 to 255 characters: got 1"],
  [eventErrorNumber.atMissing, "Event at must be Unix milliseconds, 1 or more: got 0"],
  [eventErrorNumber.payloadMissing, "Event payload must have 1 byte or more: got 0"],
  [
    eventErrorNumber.metaTooLarge,
    "Event meta must have at most 65536 bytes, together with id and topic: got 4",
  ],
];

test("invalidEventError() names the field as the object does, its value and what was expected", () => {
  for (const [error, words] of cases) assert.equal(invalidEventError(error, event).message, words);
  const { details } = invalidEventError(eventErrorNumber.atMissing, event);
  assert.deepEqual(details, { field: "at", value: 0, expected: "Unix milliseconds, 1 or more" });
});
