import assert from "node:assert/strict";
import { test } from "node:test";
import { DroppedSampleCounter } from "../dropped-samples.ts";
import { jsonEncoding } from "./messages.ts";
import { OtlpLineConverter } from "./metric-lines.ts";

test("OtlpLineConverter drops only the points of an invalid resource or metric", () => {
  const sum = { dataPoints: [{ timeUnixNano: 1, asInt: 2 }], aggregation_temporality: 1 };
  const scopeMetrics = [{ metrics: [{ name: "m", sum }, { sum }] }];
  const resources = [{ attributes: 5 }, null].map((resource) => ({ resource, scopeMetrics }));
  const body = Buffer.from(JSON.stringify({ resourceMetrics: resources }));
  const drops = new DroppedSampleCounter();
  const converter = new OtlpLineConverter(jsonEncoding, drops);
  assert.deepEqual([...converter.convert(body)].filter(Boolean), []);
  const lines = converter.deltas.map(({ key, fields, time }) => `${key} ${fields.join()} ${time}`);
  assert.deepEqual(lines, ["m,otel.temporality=delta value=2i 1"]);
  assert.equal(drops.countOf(["invalid"]), 3);
  assert.match(drops.examplesOf(["invalid"]), /resource: attributes is 5: expected an array/);
});
