import assert from "node:assert/strict";
import { test } from "node:test";
import type { ErrorCode } from "../../base/errors.ts";
import { CronosError, errorCodes } from "../../base/errors.ts";
import { toHttpError, httpStatusByErrorCode } from "./http-errors.ts";

test("toHttpError() maps every code to a client or server error status", () => {
  for (const code of Object.keys(errorCodes) as ErrorCode[]) {
    const { status, body, fault } = toHttpError(new CronosError(code, "Text"));
    assert.equal(status, httpStatusByErrorCode[code]);
    assert.equal(body.error.code, code);
    const kind = errorCodes[code];
    const isCallers = kind === "request" || kind === "conflict" || code === "LIMIT_EXCEEDED";
    assert.equal(status < 500, isCallers, code);
    assert.equal(fault !== undefined, ["internal", "data"].includes(errorCodes[code]), code);
  }
});

test("toHttpError() reports corruption but hides the messages of internal errors", () => {
  const damage = toHttpError(new CronosError("CORRUPTION", "Checksum of x at 5 is wrong"));
  assert.equal(damage.body.error.message, "Checksum of x at 5 is wrong");
  const bug = toHttpError(new TypeError("x is not a function"));
  assert.doesNotMatch(bug.body.error.message, /function/);
  assert.match(bug.fault?.message ?? "", /function/);
});

test("toHttpError() keeps the details of the caller's mistakes, shortened", () => {
  const details = { field: "id", value: "x".repeat(10_000), list: [1, 2], limit: 5 };
  const { body } = toHttpError(new CronosError("INVALID_ARGUMENT", "Text", { details }));
  assert.equal(body.error.details?.["field"], "id");
  assert.equal(body.error.details?.["limit"], 5);
  assert.equal(body.error.details?.["list"], "[1,2]");
  assert.ok(String(body.error.details?.["value"]).length < 250);
});

test("toHttpError() accepts any thrown value", () => {
  for (const thrown of [undefined, null, "text", 5, {}, new Error("")]) {
    assert.equal(toHttpError(thrown).status, 500);
  }
  assert.equal(toHttpError(Object.assign(new Error("bad"), { statusCode: 400 })).status, 400);
});

test("toHttpError() says how to send many documents", () => {
  const large = Object.assign(new Error("Too large"), { statusCode: 413 });
  const messageOf = (hasLines: boolean) => toHttpError(large, { bytesMax: 5, hasLines }).body.error;
  assert.equal(messageOf(false).message, "Request body is larger than 5 bytes");
  assert.match(messageOf(true).message, /^Request body is larger than 5 bytes: .*x-ndjson/);
});
