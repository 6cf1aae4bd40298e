import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  decodeFailedEvent,
  encodeFailedEvent,
  ERROR_MESSAGE_BYTES_MAX,
  STACK_TRACE_BYTES_MAX,
} from "./retry.ts";

const u48 = fc.nat({ max: 2 ** 48 - 1 });
const failed = fc
  .record({
    due: u48,
    createdAt: u48,
    deadAt: u48,
    failures: fc.nat({ max: 2 ** 32 - 1 }),
    error: fc.string({ unit: "grapheme" }),
    event: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  })
  .map((each) => ({ ...each }));

test("decodeFailedEvent() gives back what encodeFailedEvent() wrote", () => {
  fc.assert(
    fc.property(failed, (each) => {
      assert.deepEqual(decodeFailedEvent(encodeFailedEvent(each)), each);
    }),
  );
});

test("encodeFailedEvent() cuts a long error between two characters", () => {
  const event = Buffer.from("event");
  for (const character of ["x", "é", "€", "😀"]) {
    for (let shift = 0; shift < 4; shift++) {
      const error = "-".repeat(shift) + character.repeat(ERROR_MESSAGE_BYTES_MAX);
      const row = { due: 1, createdAt: 1, deadAt: 0, failures: 1, error, event };
      const decoded = decodeFailedEvent(encodeFailedEvent(row));
      const bytes = Buffer.byteLength(decoded.error);
      assert.ok(bytes <= ERROR_MESSAGE_BYTES_MAX && bytes > ERROR_MESSAGE_BYTES_MAX - 4);
      assert.ok(error.startsWith(decoded.error), character);
      assert.deepEqual(decoded.event, event);
    }
  }
});

test("a stack is stored beside any error and event, and is cut if it is long", () => {
  fc.assert(
    fc.property(failed, fc.string({ minLength: 1 }), (each, stack) => {
      const row = { ...each, error: `${each.error}\0`, stack };
      assert.deepEqual(decodeFailedEvent(encodeFailedEvent(row)), row);
    }),
  );
  const row = { due: 1, createdAt: 1, deadAt: 1, failures: 1, error: "e", event: Buffer.of(0, 1) };
  const stored = (stack: string) => decodeFailedEvent(encodeFailedEvent({ ...row, stack }));
  assert.deepEqual(stored("a\0b"), { ...row, stack: "a\uFFFDb" });
  assert.equal(stored("€".repeat(1e5)).stack, "€".repeat(Math.floor(STACK_TRACE_BYTES_MAX / 3)));
  assert.deepEqual(stored(""), row);
});

test("rows without a stack keep the bytes of version 1, and version 2 keeps its layout", () => {
  const row = { due: 1, createdAt: 2, deadAt: 3, failures: 4, error: "e", event: Buffer.of(9) };
  const fields = "01000000000002000000000003000000000004000000";
  const first = Buffer.from(`01${fields}010000006509`, "hex");
  assert.deepEqual([decodeFailedEvent(first), encodeFailedEvent(row)], [row, first]);
  assert.equal(
    encodeFailedEvent({ ...row, stack: "s" }).toString("hex"),
    `02${fields}0300000065007309`,
  );
});
