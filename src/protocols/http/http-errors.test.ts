import assert from "node:assert/strict";
import { test } from "node:test";
import type { ErrorCode } from "../../base/errors.ts";
import { CronosError, errorCodes } from "../../base/errors.ts";
import { httpError, statusOfCode } from "./http-errors.ts";

test("httpError() maps every code to a client or server error status", () => {
  for (const code of Object.keys(errorCodes) as ErrorCode[]) {
    const { status, body, fault } = httpError(new CronosError(code, "Text"));
    assert.equal(status, statusOfCode[code]);
    assert.equal(body.error.code, code);
    const kind = errorCodes[code];
    const isCallers = kind === "request" || kind === "conflict" || code === "LIMIT_EXCEEDED";
    assert.equal(status < 500, isCallers, code);
    assert.equal(fault !== undefined, ["internal", "data"].includes(errorCodes[code]), code);
  }
});

test("httpError() reports corruption but hides the messages of internal errors", () => {
  const damage = httpError(new CronosError("CORRUPTION", "Checksum of x at 5 is wrong"));
  assert.equal(damage.body.error.message, "Checksum of x at 5 is wrong");
  const bug = httpError(new TypeError("x is not a function"));
  assert.doesNotMatch(bug.body.error.message, /function/);
  assert.match(bug.fault?.message ?? "", /function/);
});

test("httpError() keeps the details of the caller's mistakes, shortened", () => {
  const details = { field: "id", value: "x".repeat(10_000), list: [1, 2], limit: 5 };
  const { body } = httpError(new CronosError("INVALID_ARGUMENT", "Text", { details }));
  assert.equal(body.error.details?.["field"], "id");
  assert.equal(body.error.details?.["limit"], 5);
  assert.equal(body.error.details?.["list"], "[1,2]");
  assert.ok(String(body.error.details?.["value"]).length < 250);
});

test("httpError() accepts any thrown value", () => {
  for (const thrown of [undefined, null, "text", 5, {}, new Error("")]) {
    assert.equal(httpError(thrown).status, 500);
  }
  assert.equal(httpError(Object.assign(new Error("bad"), { statusCode: 400 })).status, 400);
});

test("httpError() says how to send many documents", () => {
  const large = Object.assign(new Error("Too large"), { statusCode: 413 });
  const messageOf = (hasLines: boolean) => httpError(large, { bytesMax: 5, hasLines }).body.error;
  assert.equal(messageOf(false).message, "Request body is larger than 5 bytes");
  assert.match(messageOf(true).message, /^Request body is larger than 5 bytes: .*x-ndjson/);
});
