/**
 * Tests which lines take the fast path. line-protocol-ingester.fuzz.test.ts checks that they parse
 * correctly.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { WriteBatchBuilder } from "./batch-builder.ts";
import { FastLineParser } from "./fast-line-parser.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { hashSeriesKeyBytes, SeriesKeyCache } from "./key-cache.ts";
import { Measurement } from "../catalog/measurement.ts";
import { ShardGroupFieldLayout, MeasurementFieldLayout } from "./measurement-field-layout.ts";
import { nanosecondPrecision } from "../catalog/precision.ts";
import { WriteReport } from "./write-report.ts";

const database = { id: 1, name: "db", defaultPolicy: "", policies: [] };
const lengths = { duration: 0n, shardDuration: 0n, windowHours: 1 };
const policy = { id: 1, name: "p", replication: 1, ...lengths };

function readFast(text: string): number {
  const keys = new SeriesKeyCache<MeasurementFieldLayout>();
  const shape = new MeasurementFieldLayout(
    new Measurement({ id: 1, databaseId: 1, name: "m" }, {}),
  );
  const group = new ShardGroupFieldLayout(
    { policyId: policy.id, from: 0, to: 2e9, isOld: false },
    [],
  );
  group.remember("f", { id: 0, type: fieldTypeCodes.float });
  group.remember("i", { id: 1, type: fieldTypeCodes.integer });
  group.remember("s", { id: 2, type: fieldTypeCodes.string });
  group.remember("b", { id: 3, type: fieldTypeCodes.boolean });
  shape.add(group);
  const key = Buffer.from("m,t=1");
  const hash = hashSeriesKeyBytes(key, 0, { end: key.length, seed: database.id });
  const hashed = { bytes: key, start: 0, end: key.length, hash };
  keys.add(hashed, { measurement: shape, seriesId: 9 });
  const escaped = Buffer.from("m,t=a\\ b");
  const end = escaped.length;
  const hashOfEscaped = hashSeriesKeyBytes(escaped, 0, { end, seed: database.id });
  const other = { bytes: escaped, start: 0, end, hash: hashOfEscaped };
  keys.add(other, { measurement: shape, seriesId: 8 });
  const lines = new FastLineParser(keys, { shapeOf: () => undefined, seriesOf: () => -1 });
  const batch = new WriteBatchBuilder();
  batch.begin(policy);
  const source = {
    bytes: Buffer.from(text),
    database,
    policy,
    precision: nanosecondPrecision,
    defaultTime: () => ({ seconds: 0, nanos: 0 }),
    oldest: undefined,
    report: new WriteReport(),
  };
  lines.begin(source, batch);
  const next = lines.read(0);
  assert.equal(batch.rows, next < 0 ? 0 : 1, text);
  assert.equal(lines.takeParsedCount(), batch.rows);
  if (next < 0) assert.equal(batch.fields, 0, text);
  return next;
}

test("FastLineParser parses ordinary lines of known series and fields", () => {
  const lines = [
    "m,t=a\\ b f=1 1",
    "m,t=1 f=1 1",
    'm,t=1 f=-0.5,i=7i,s="a b",b=t 1500000000000000000',
    "m,t=1 b=true,f=12.345678901234567890",
    "m,t=1 b=false,i=-1i",
    "m,t=1 f=1i",
  ];
  for (const line of lines) {
    assert.equal(readFast(line), line.length + 1);
    assert.equal(readFast(`${line}\nnext`), line.length + 1);
  }
});

test("FastLineParser declines all other lines without side effects", () => {
  const lines = [
    "",
    "m,t=a\\ c f=1",
    "m,t=a\\\\ b f=1",
    " m,t=1 f=1",
    "m,t=2 f=1",
    "m,t=1",
    "m,t=1 x=1",
    "m,t=1 f=1,x=1",
    "m,t=1 i=1",
    "m,t=1 f=1 3000000000000000000",
    "m,t=1 f=1e5",
    "m,t=1 f=.5",
    "m,t=1 i=1234567890123456i",
    'm,t=1 s="a\\"b"',
    'm,t=1 s="a',
    "m,t=1 b=True",
    "m,t=1 f=1 -1",
    "m,t=1 f=1  1",
    "m,t=1 f=1 1 ",
    "m,t=1 f=1 9223372036854775807",
    "m,t=1 f=1\r",
  ];
  for (const line of lines) assert.equal(readFast(line), -1, line);
});
