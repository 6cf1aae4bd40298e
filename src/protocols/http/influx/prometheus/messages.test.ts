import assert from "node:assert/strict";
import { test } from "node:test";
import { writeRequestCodec } from "./messages.ts";

// WriteRequest { TimeSeries { Label { a, b }, Sample { 1.5, -1 ms } } }, as Prometheus writes it.
const label = "0a06" + "0a0161" + "120162";
const sample = "1214" + "09000000000000f83f" + "10ffffffffffffffffff01";
const request = Buffer.from(`0a1e${label}${sample}`, "hex");

test("writeRequestCodec encodes and decodes the Prometheus wire format", () => {
  const labels = [{ name: "a", value: "b" }];
  const message = { timeseries: [{ labels, samples: [{ value: 1.5, timestamp: -1 }] }] };
  assert.deepEqual(writeRequestCodec.decode(request), message);
  assert.deepEqual(writeRequestCodec.encode(message), request);
});

test("decode() skips unknown fields and rejects corrupt input", () => {
  const metadata = Buffer.from("1a020801", "hex");
  assert.deepEqual(writeRequestCodec.decode(metadata), { timeseries: [] });
  const damaged = [request.subarray(0, -1), Buffer.from([0xff]), Buffer.from([7])];
  for (const bytes of damaged) {
    assert.throws(() => writeRequestCodec.decode(bytes), /Body is not a Prometheus WriteRequest: /);
  }
});
