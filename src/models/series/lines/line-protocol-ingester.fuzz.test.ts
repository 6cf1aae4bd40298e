/**
 * Tests that both parsers agree. A body is parsed twice, first by the full parser (because nothing
 * is cached) and then by the fast one, and must give the same points and report. Also tests that
 * arbitrary bytes cause nothing worse than a rejected line.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import type { Shard } from "../../../shard/shard.ts";
import { WriteBatchBuilder } from "./batch-builder.ts";
import { Catalog } from "../catalog/catalog.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { LineProtocolIngester } from "./line-protocol-ingester.ts";
import { parsePrecisionName } from "../catalog/precision.ts";
import { SeriesIndex } from "../index/series-index.ts";
import { noCardinalityLimits } from "../index/cardinality-limiter.ts";
import { WriteReport } from "./write-report.ts";

interface Reader {
  readonly shard: Shard;
  read(lines: string | Buffer, precision?: string): { points: string[]; message: string };
}

async function openReader(): Promise<Reader> {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const catalog = new Catalog(shard.tip);
  const index = new SeriesIndex(shard.tip);
  const writer = new LineProtocolIngester({ catalog, index, max: noCardinalityLimits });
  const database = shard.run((tx) => catalog.createDatabase(tx, "db"));
  const policy = catalog.requirePolicy(database);
  const read: Reader["read"] = (lines, precision = "n") => {
    const bytes = Buffer.from(lines);
    const report = new WriteReport();
    const source = {
      bytes,
      database,
      policy,
      report,
      oldest: undefined,
      precision: parsePrecisionName(precision),
      defaultTime: () => ({ seconds: 7, nanos: 8 }),
    };
    const points: string[] = [];
    for (let at = 0; at < bytes.length;) {
      const batch = new WriteBatchBuilder();
      const limits = { lines: 12, bytes: 1000, isOver: () => false };
      at = shard.run((tx) => writer.readSlice({ tx, source, batch }, at, limits));
      points.push(...pointsOf(batch));
    }
    return { points, message: report.message ?? "ok" };
  };
  return { shard, read };
}

function pointsOf(batch: WriteBatchBuilder): string[] {
  const points: string[] = [];
  for (let row = 0; row < batch.rows; row++) {
    const fields: string[] = [];
    const end = batch.fieldStart[row + 1] as number;
    for (let i = batch.fieldStart[row] as number; i < end; i++) {
      const value = batch.values[i] as number;
      const isText = batch.fieldTypes[i] === fieldTypeCodes.string;
      const shown = isText ? JSON.stringify(batch.texts[value]) : (batch.bigs.get(i) ?? value);
      const sign = Object.is(shown, -0) ? "-" : "";
      fields.push(`${batch.fieldIds[i]}:${batch.fieldTypes[i]}=${sign}${shown}`);
    }
    const time = `${batch.seconds[row]}.${batch.nanos[row]}`;
    points.push(`${batch.measurementIds[row]} ${batch.seriesIds[row]} ${fields.join()} ${time}`);
  }
  return points;
}

const number = fc.oneof(
  fc.integer().map(String),
  fc.integer().map((value) => `${value}i`),
  fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n }).map((value) => `${value}i`),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  fc.stringMatching(/^-?\d{0,18}\.?\d{0,12}(e[+-]?\d{1,3})?i?$/),
);
const words = ["t", "F", "true", "FALSE", "True", "fals", '""', '"a b"', '"é,="', '"\\""', "'x'"];
const value = fc.oneof({ weight: 4, arbitrary: number }, fc.constantFrom(...words));
const names = ["a", "b", "cpu", "a\\ b", "a\\,b", "\\=x", "é", "time", '"q"', "", " "];
const word = fc.constantFrom(...names);
const tags = fc.array(fc.tuple(word, word), { maxLength: 3 });
const fields = fc.array(fc.tuple(word, value), { minLength: 1, maxLength: 4 });
const time = fc.oneof(
  fc.constant(""),
  fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n }).map((at) => ` ${at}`),
  fc.nat().map((at) => ` ${at}`),
  fc.constantFrom(" -", " 1.5", "  12", " 1 ", " 1 x", "\r"),
);
const line = fc.tuple(word, tags, fields, time).map(([name, ofTags, ofFields, at]) => {
  const key = [name, ...ofTags.map((tag) => tag.join("="))].join(",");
  return `${key} ${ofFields.map((field) => field.join("=")).join(",")}${at}`;
});
const oddLine = fc.oneof(
  { weight: 5, arbitrary: line },
  fc.stringMatching(/^[a#=,"\\ \t\n0i-]{0,12}$/),
);

/**
 * The error for a rejected line names its first conflicting field. A later line may define the type
 * of an earlier field, which the error then names instead.
 */
function withAnyConflict({ points, message }: ReturnType<Reader["read"]>) {
  const field = /input field .* (on measurement .*) is type \w+, already exists as type \w+/;
  return { points, message: message.replace(field, "$1") };
}

test("LineProtocolIngester gives the same result whether or not the lines' series are cached", async () => {
  const { read } = await openReader();
  const precision = fc.constantFrom("n", "u", "ms", "s", "m", "h");
  fc.assert(
    fc.property(fc.array(oddLine, { maxLength: 8 }), precision, (lines, unit) => {
      const body = lines.join("\n");
      const first = read(body, unit);
      const second = read(body, unit);
      assert.deepEqual(withAnyConflict(second), withAnyConflict(first));
      assert.deepEqual(read(body, unit), second);
      // A leading tab forces the full parser. In a multi-line point, the tab would change the data.
      const exact = read(lines.map((each) => `\t${each}`).join("\n"), unit);
      if (!/\n\n|"|\\\n/.test(body)) assert.deepEqual(exact, second);
    }),
    { numRuns: 400 },
  );
});

test("LineProtocolIngester gives the same result with Windows line endings", async () => {
  const { read } = await openReader();
  fc.assert(
    fc.property(fc.array(line, { maxLength: 8 }), (lines) => {
      // Skip bodies that already have a carriage return, or would get a quoted or escaped one.
      const plain = lines.filter((each) => !/[\r"\\]/.test(each));
      assert.deepEqual(read(plain.join("\r\n")), read(plain.join("\n")));
    }),
    { numRuns: 400 },
  );
});

test("LineProtocolIngester rejects unparsable bytes without throwing", async () => {
  const { read } = await openReader();
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      read(Buffer.from(bytes));
    }),
    { numRuns: 300 },
  );
});

test("both parsers round numbers to the nearest double", async () => {
  const { read } = await openReader();
  read("m v=1 1");
  fc.assert(
    fc.property(number, (text) => {
      const { points, message } = read(`m v=${text} 1`);
      if (message !== "ok") return;
      // Integers have no -0.
      const nearest = text.endsWith("i") ? Number(BigInt(text.slice(0, -1))) : Number(text);
      assert.equal(points[0], `1 1 0:1=${Object.is(nearest, -0) ? "-0" : nearest} 0.1`);
    }),
    { numRuns: 500 },
  );
});
