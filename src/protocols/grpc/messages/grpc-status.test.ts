import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { Metadata } from "@grpc/grpc-js";
import type { ServiceError } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { errorFromStatus, rethrowUnlessRequestError, toGrpcStatus } from "./grpc-status.ts";

test("toGrpcStatus and errorFromStatus keep the code", () => {
  const status = toGrpcStatus(new CronosError("TOO_LARGE", "Payload is too large"));
  const { code, message } = errorFromStatus(status);
  assert.deepEqual([code, message], ["TOO_LARGE", "Payload is too large"]);
});

test("toGrpcStatus and errorFromStatus preserve wasRun, but no other details", () => {
  for (const details of [{ wasRun: false }, {}]) {
    const error = new CronosError("UNAVAILABLE", "Not leading", { details: { ...details, n: 1 } });
    assert.deepEqual(errorFromStatus(toGrpcStatus(error)).details, details);
  }
});

test("errorFromStatus is printed in a few lines, without the frames of the gRPC library", () => {
  const details = "No connection. Last error: refused. Resolution note: ";
  const status = { code: 14, details, metadata: new Metadata() };
  const failure: ServiceError = Object.assign(new Error(`14 UNAVAILABLE: ${details}`), status);
  const frames = ["    at a (/m/@grpc/grpc-js/client.js:1:1)", "    at b (/app.js:1:1)"];
  failure.stack += `\nfor call at\n${frames.join("\n")}`;
  const error = errorFromStatus(failure);
  assert.equal(error.message, "No connection. Last error: refused");
  assert.equal(error.cause, failure);
  assert.deepEqual([failure.code, failure.details], [14, details]);
  const printed = inspect(error);
  assert.match(printed, /^CronosError: No connection. Last error: refused\n *at b \(\/app.js/);
  assert.doesNotMatch(printed, /grpc-js|Metadata|Resolution note/);
});

test("rethrowUnlessRequestError rethrows errors that the request did not cause", () => {
  const wrong = new CronosError("INVALID_ARGUMENT", "Event id is required");
  assert.equal(rethrowUnlessRequestError(wrong), wrong);
  for (const code of ["DISK_FULL", "UNAUTHENTICATED", "PERMISSION_DENIED"] as const) {
    assert.throws(() => rethrowUnlessRequestError(new CronosError(code, "No")), { code });
  }
});
