import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { bson } from "../../../../test/support/mongo-fixture.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { errorReply, limitErrInfoSize, toWriteErrorEntry } from "./failure.ts";
import type { ErrorLabelContext } from "./failure.ts";

const conflict = new CronosError("CONFLICT", "changed");
const ending = new CronosError("UNAVAILABLE", "ending");

const cases: readonly (readonly [Error, ErrorLabelContext, readonly string[] | undefined])[] = [
  [conflict, {}, undefined],
  [conflict, { isInTransaction: true }, ["TransientTransactionError"]],
  [ending, { isRetryable: true }, ["RetryableWriteError"]],
  [ending, { isInTransaction: true }, ["TransientTransactionError"]],
  [ending, { isInTransaction: true, isEnd: true }, ["RetryableWriteError"]],
  [new CronosError("OVERLOADED", "busy"), {}, ["SystemOverloadedError", "RetryableError"]],
  [
    new CronosError("OVERLOADED", "busy"),
    { isInTransaction: true },
    ["SystemOverloadedError", "TransientTransactionError"],
  ],
];

for (const [error, place, labels] of cases) {
  test(`errorReply() of "${error.message}" in ${JSON.stringify(place)} is labelled`, () => {
    assert.deepEqual(errorReply(error, place).get("errorLabels"), labels);
  });
}

test("errorReply() has MongoDB's number and name for every code of ours", () => {
  const expected: Partial<Record<ErrorCode, readonly BsonValue[]>> = {
    CONFLICT: [112, "WriteConflict"],
    PERMISSION_DENIED: [13, "Unauthorized"],
    TIMEOUT: [50, "MaxTimeMSExpired"],
    DISK_FULL: [14031, "OutOfDiskSpace"],
    READ_ONLY: [10107, "NotWritablePrimary"],
  };
  for (const [code, answer] of Object.entries(expected)) {
    const found = errorReply(new CronosError(code as ErrorCode, "x"));
    assert.deepEqual([found.get("code"), found.get("codeName")], answer);
  }
});

test("toWriteErrorEntry() has what clients read of a duplicate key", () => {
  const details = { keyPattern: bson({ a: 1 }), keyValue: bson({ a: 5 }), secret: "x" };
  const error = toWriteErrorEntry(3, mqlError("DuplicateKey", "E11000", { details }));
  assert.deepEqual(
    error,
    bson({
      index: 3,
      code: 11000,
      errmsg: "E11000",
      keyPattern: details.keyPattern,
      keyValue: details.keyValue,
    }),
  );
});

test("a failed validation has its reason in errInfo, up to the size limit", () => {
  const failed = (length: number) => {
    const errInfo = bson({ failingDocumentId: 1, details: bson({ reason: "x".repeat(length) }) });
    const text = "Plan executor error :: caused by :: Document failed validation: a is 5";
    return toWriteErrorEntry(
      0,
      mqlError("DocumentValidationFailure", text, { details: { errInfo } }),
    );
  };
  const errors = [failed(10), failed(2_000_000), failed(10)];
  const text = "Plan executor error :: caused by :: Document failed validation";
  assert.equal(errors[0]?.get("errmsg"), text);
  assert.deepEqual(
    limitErrInfoSize(errors).map((each) => each.has("errInfo")),
    [true, false, false],
  );
});
