import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { eventInputFromBody, payloadFromBody, storedEventToJson, toUnixMs } from "./event-json.ts";

test("payloadFromBody() takes text or base64 in either alphabet, padded or not", () => {
  assert.equal(payloadFromBody({ payload: "text" }, "body"), "text");
  const cases = [
    ["", []],
    ["AA==", [0]],
    ["AA", [0]],
    ["/wA=", [255, 0]],
    ["_wA", [255, 0]],
    ["-_-_", [0xfb, 0xff, 0xbf]],
  ] as const;
  for (const [payloadBase64, bytes] of cases) {
    assert.deepEqual([...Buffer.from(payloadFromBody({ payloadBase64 }, "body"))], bytes);
  }
});

test("payloadFromBody() takes any JSON value as its compact text", () => {
  const values = [{ to: "x", n: [1.5, -7, null] }, [], 5, 0.1, false, null];
  for (const payload of values) {
    assert.equal(payloadFromBody({ payload }, "body"), JSON.stringify(payload));
  }
  const inexact = ["12345678901234567890", "[1e400]", '{"id": 9007199254740993}'];
  for (const text of inexact) {
    const payload: unknown = JSON.parse(text);
    const message = /^Invalid body.payload .*: expected integers below 2\^53, or the payload as t/;
    assert.throws(() => payloadFromBody({ payload }, "body"), { message }, text);
  }
  const deep: unknown = JSON.parse("[".repeat(100_000) + "]".repeat(100_000));
  assert.throws(() => payloadFromBody({ payload: deep }, "body"), {
    message: /at most 500 levels/,
  });
});

test("payloadFromBody() rejects invalid base64, and requires exactly one payload field", () => {
  for (const payloadBase64 of ["*", "A", "AA=A", "A A=", "AAAAA", "===="]) {
    const message = new RegExp("payloadBase64 .*: expected base64");
    assert.throws(() => payloadFromBody({ payloadBase64 }, "body"), { message });
  }
  const both = { payload: "x", payloadBase64: "AA==" };
  assert.throws(() => payloadFromBody(both, "body"), { message: /not both/ });
  assert.throws(() => payloadFromBody({}, "body"), {
    message: /expected payload or payloadBase64/,
  });
});

test("storedEventToJson() gives text for valid UTF-8 and base64 for the rest", () => {
  const event = { topic: "t", id: "a", at: 1, meta: {}, createdAt: 2, partition: 0, offset: 3 };
  const text = storedEventToJson({ ...event, payload: Buffer.from("☂") });
  assert.deepEqual([text.payload, text.payloadBase64], ["☂", undefined]);
  const binary = storedEventToJson({ ...event, payload: new Uint8Array([0xe2, 0x98]) });
  assert.deepEqual([binary.payload, binary.payloadBase64], [undefined, "4pg="]);
});

test("toUnixMs() takes Unix ms and RFC 3339 and refuses days that do not exist", () => {
  assert.equal(toUnixMs(5, "at"), 5);
  assert.equal(toUnixMs("1970-01-01T00:00:01.5Z", "at"), 1_500);
  assert.throws(() => toUnixMs("2030-13-01T00:00:00Z", "at"), { code: "INVALID_ARGUMENT" });
});

test("eventInputFromBody() is due at `at`, after delayMs, or now", () => {
  const options = { topic: "t", now: 100, field: "body" };
  assert.equal(eventInputFromBody({ id: "a", payload: "x", at: 5 }, options).at, 5);
  assert.equal(eventInputFromBody({ id: "a", payload: "x", delayMs: 5 }, options).at, 105);
  assert.equal(eventInputFromBody({ id: "a", payload: "x" }, options).at, 100);
});
