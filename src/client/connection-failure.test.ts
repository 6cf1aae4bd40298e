import assert from "node:assert/strict";
import { test } from "node:test";
import { Metadata, status } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { errorFromStatus, toGrpcStatus } from "../protocols/grpc/messages/grpc-status.ts";
import { addAddressToConnectionError } from "./connection-failure.ts";

const cases = [
  [status.UNAVAILABLE, "Connection dropped", "Connection dropped (server a:1)"],
  [status.CANCELLED, "Call cancelled", "Call cancelled (server a:1)"],
  [status.UNAVAILABLE, "ECONNREFUSED a:1. Resolution note: ", "ECONNREFUSED a:1"],
  [
    status.UNAVAILABLE,
    "Channel closed before call started",
    "Server a:1 did not accept a connection in time",
  ],
] as const;

for (const [code, details, expected] of cases) {
  test(`addAddressToConnectionError() names the server for "${details}"`, () => {
    const failure = { code, details, metadata: new Metadata() };
    addAddressToConnectionError(failure, "a:1");
    const error = errorFromStatus(failure);
    assert.deepEqual([error.code, error.message], ["UNAVAILABLE", expected]);
  });
}

test("addAddressToConnectionError() leaves a database error unchanged", () => {
  const failure = toGrpcStatus(new CronosError("UNAVAILABLE", "Shard 2 is down"));
  addAddressToConnectionError(failure, "a:1");
  assert.equal(failure.details, "Shard 2 is down");
});
