import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../base/assert.ts";
import { finishSteps } from "../../../base/steps.ts";
import { decodeDataValue, encodeDataValue } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";
import { decodeArguments, isLargeDataRequest, withLargeRequestsEncoded } from "./large-requests.ts";
import type { DataRequest } from "./messages.ts";
import { findRpcMethod, serviceDefinition } from "./proto-file.ts";

const usual = findRpcMethod("DataService", "Call");
const { requestDeserialize } = must(
  withLargeRequestsEncoded(serviceDefinition("DataService"))["Call"],
);
const names = Array.from({ length: 5_000 }, (_, at) => `name ${at}`);

function encode(args: readonly DataValue[], operation = "keys.sorted.addMany"): Buffer {
  return usual.requestSerialize({
    operation,
    namespace: "shop",
    arguments: args.map(encodeDataValue),
  });
}

function decodeLarge(bytes: Buffer): DataValue[] {
  const request = requestDeserialize(bytes) as DataRequest;
  assert.ok(isLargeDataRequest(request));
  assert.equal(request.namespace, "shop");
  return finishSteps(decodeArguments(request));
}

test("decodeArguments() returns what the usual decoder does", () => {
  const cases: readonly (readonly DataValue[])[] = [
    ["key", ...names, undefined, 5n],
    ["key", names.map((member, score) => ({ member, score })), { only: "absent" }],
    [Buffer.alloc(5_000), Object.fromEntries([...names, "7", "__proto__"].map((it) => [it, it]))],
    [[names, Buffer.alloc(5_000), { names }, []], true],
  ];
  for (const bytes of cases.map((args) => encode(args))) {
    const expected = (usual.requestDeserialize(bytes) as DataRequest).arguments;
    assert.deepEqual(
      decodeLarge(bytes),
      expected.map((each) => decodeDataValue(each)),
    );
  }
});

test("decodeArguments() rejects deep nesting and damaged items", () => {
  let nested: DataValue = names;
  for (let depth = 0; depth < 8; depth++) nested = [nested];
  assert.throws(() => decodeLarge(encode([nested])), /levels of nesting/);
  const damaged = encode([names]);
  damaged[damaged.indexOf("name 4000") - 2] = 0x7f;
  assert.throws(() => decodeLarge(damaged), { code: "INVALID_ARGUMENT" });
});

test("only a call on keys with many values is left encoded", () => {
  const renamed = Buffer.concat([encode([names]), encode([], "keys.get")]);
  for (const bytes of [
    encode(["key", Buffer.alloc(100_000)]),
    encode([names], "events.get"),
    renamed,
  ])
    assert.deepEqual(requestDeserialize(bytes), usual.requestDeserialize(bytes));
});
