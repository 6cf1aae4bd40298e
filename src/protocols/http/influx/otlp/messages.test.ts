import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBytesField, encodeVarintField } from "../../../../base/protobuf.ts";
import { jsonEncoding, protobufEncoding } from "./messages.ts";

test("protobufEncoding reads packed and single items, and limits size and depth", () => {
  const decode = (type: string, bytes: Buffer) => {
    return protobufEncoding.decode({ name: "x", type, bytes });
  };
  const buckets = [
    encodeVarintField(1, 3),
    encodeBytesField(2, Buffer.of(1, 0x80, 1)),
    encodeVarintField(2, 7),
  ];
  assert.deepEqual(decode("Buckets", Buffer.concat(buckets)), {
    offset: -2n,
    bucketCounts: [1n, 128n, 7n],
  });
  assert.throws(
    () => decode("Buckets", encodeBytesField(1, "")),
    /offset has wire type 2: expected 0/,
  );
  assert.throws(() => decode("Buckets", Buffer.alloc(200_000)), /x has 200000 bytes/);
  let nested: Buffer = Buffer.alloc(0);
  for (let level = 0; level < 40; level++)
    nested = encodeBytesField(5, encodeBytesField(1, nested));
  assert.throws(() => decode("AnyValue", nested), /more than 32 levels/);
});

test("jsonEncoding keeps the digits of long integers", () => {
  const bytes = Buffer.from('[ -9007199254740993,0.12345678901234567,"a,12345678901234567,"]');
  assert.deepEqual(jsonEncoding.decode({ name: "x", type: "", bytes }), [
    "-9007199254740993",
    Number("0.12345678901234567"),
    "a,12345678901234567,",
  ]);
});
