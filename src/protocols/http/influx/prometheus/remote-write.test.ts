import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../../test/support/test-shard.ts";
import { encodeBytesField } from "../../../../base/protobuf.ts";
import { collectLines } from "../convert-lines.ts";
import { DroppedSampleCounter } from "../dropped-samples.ts";
import { timeSeriesCodec, writeRequestCodec } from "./messages.ts";
import { samplesToLineProtocol } from "./remote-write.ts";

function request(label: string, count: number): Buffer {
  const samples = Array.from({ length: count }, (_, i) => ({ value: i, timestamp: i }));
  return writeRequestCodec.encode({
    timeseries: [{ labels: [{ name: "__name__", value: label }], samples }],
  });
}

/** A request of version 2 with one series. */
function symbolic(symbols: readonly string[], references: readonly number[]): Buffer {
  const sample = timeSeriesCodec.encode({ labels: [], samples: [{ value: 1.5, timestamp: 2 }] });
  const series = Buffer.concat([encodeBytesField(1, Uint8Array.from(references)), sample]);
  return Buffer.concat([
    encodeBytesField(5, series),
    ...symbols.map((each) => encodeBytesField(4, each)),
  ]);
}

async function read(bytes: Buffer, version: 1 | 2): Promise<readonly [string, number]> {
  const drops = new DroppedSampleCounter();
  const lines = await collectLines(samplesToLineProtocol(bytes, version, drops));
  return [lines.toString(), drops.countOf(["invalid", "native_histogram"])];
}

test("samplesToLineProtocol() makes a line of each sample", async () => {
  const lines = "up,__name__=up value=0 0\nup,__name__=up value=1 1\n";
  assert.deepEqual(await read(request("up", 2), 1), [lines, 0]);
  assert.deepEqual(await read(encodeBytesField(1, encodeBytesField(4, "x")), 1), ["", 1]);
});

test("samplesToLineProtocol() resolves version 2 labels in the symbol table", async () => {
  const texts = ["", "__name__", "up", "job", "a"];
  const line = "up,__name__=up,job=a value=1.5 2\n";
  assert.deepEqual(await read(symbolic(texts, [1, 2, 3, 4]), 2), [line, 0]);
  for (const references of [[1], [1, 5], [0, 1], [1, 2, 1, 3]]) {
    assert.deepEqual(await read(symbolic(texts, references), 2), ["", 1]);
  }
  const long = symbolic(
    ["x".repeat(100_000)],
    Array.from({ length: 1000 }, () => 0),
  );
  assert.deepEqual(await read(long, 2), ["", 1]);
  const many = Buffer.alloc(3_000_003, encodeBytesField(4, "x"));
  await assert.rejects(read(many, 2), hasCode("TOO_LARGE"));
});

test("samplesToLineProtocol() uses no memory for empty series, and rejects oversized requests", async () => {
  assert.deepEqual(await read(Buffer.alloc(2_000_000, Buffer.from([0x0a, 0])), 1), ["", 0]);
  assert.deepEqual(await read(request("x".repeat(500_000), 100), 1), ["", 100]);
  await assert.rejects(read(request("x".repeat(30_000), 2000), 1), hasCode("TOO_LARGE"));
});
