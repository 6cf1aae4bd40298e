/** The converters of Prometheus and OTLP emit only valid lines, whatever they read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { encodeBytesField, encodeVarintField } from "../../../base/protobuf.ts";
import { scanLine } from "../../../models/series/lines/line-scan.ts";
import type { LinePieces } from "./convert-lines.ts";
import { DroppedSampleCounter } from "./dropped-samples.ts";
import { jsonEncoding, protobufEncoding } from "./otlp/messages.ts";
import { OtlpLineConverter } from "./otlp/metric-lines.ts";
import { samplesToLineProtocol } from "./prometheus/remote-write.ts";

function* linesOf(steps: LinePieces): Generator<string> {
  for (const piece of steps) {
    if (typeof piece === "string") yield piece;
    else if (piece !== undefined) yield* String(piece).trimEnd().split("\n");
  }
}

function checkLines(steps: LinePieces): void {
  try {
    for (const line of linesOf(steps)) {
      const parts = scanLine(Buffer.from(line), 0, Buffer.byteLength(line));
      // The sum of a histogram's buckets may overflow: the writer refuses that line.
      if (typeof parts === "string") assert.match(parts, /^unable to parse unsigned/, line);
    }
  } catch (error) {
    if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
  }
}

const field = fc.integer({ min: 1, max: 14 });
const { message } = fc.letrec<{ message: Buffer; part: Buffer }>((tie) => ({
  message: fc.array(tie("part"), { maxLength: 4 }).map((parts) => Buffer.concat(parts)),
  part: fc.oneof(
    { maxDepth: 3 },
    fc.tuple(field, fc.integer()).map(([number, value]) => encodeVarintField(number, value)),
    fc.tuple(field, fc.uint8Array({ minLength: 8, maxLength: 8 })).map(([number, bytes]) => {
      return Buffer.of((number << 3) | 1, ...bytes);
    }),
    fc
      .tuple(field, fc.oneof(fc.string(), fc.uint8Array(), tie("message")))
      .map(([number, bytes]) => encodeBytesField(number, bytes)),
  ),
}));

test("any protobuf becomes valid lines or is refused", () => {
  fc.assert(
    fc.property(message, fc.constantFrom(5, 7, 9, 10, 11), (bytes, kind) => {
      const point = Buffer.concat([Buffer.from("190100000000000000", "hex"), bytes]);
      const metric = Buffer.concat([
        encodeBytesField(1, "m"),
        encodeBytesField(kind, encodeBytesField(1, point)),
      ]);
      for (const body of [
        bytes,
        encodeBytesField(1, encodeBytesField(2, encodeBytesField(2, metric))),
      ]) {
        checkLines(
          new OtlpLineConverter(protobufEncoding, new DroppedSampleCounter()).convert(body),
        );
      }
      const series = Buffer.concat([bytes, encodeBytesField(2, "")]);
      checkLines(samplesToLineProtocol(encodeBytesField(1, series), 1, new DroppedSampleCounter()));
      checkLines(
        samplesToLineProtocol(
          Buffer.concat([bytes, encodeBytesField(5, series)]),
          2,
          new DroppedSampleCounter(),
        ),
      );
    }),
    { numRuns: 400 },
  );
});

test("any JSON in a data point becomes a valid line or is refused", () => {
  const names = "asInt asDouble count sum scale positive bucketCounts explicitBounds flags";
  const name = fc.constantFrom(...`${names} quantileValues attributes exemplars`.split(" "));
  const kind = fc.constantFrom("gauge", "histogram", "exponentialHistogram", "summary");
  const value = fc.oneof(fc.jsonValue(), fc.nat(), fc.array(fc.nat(), { maxLength: 2 }));
  fc.assert(
    fc.property(kind, fc.dictionary(name, value, { maxKeys: 3 }), (data, point) => {
      const metrics = [{ name: "m", [data]: { dataPoints: [{ timeUnixNano: 1, ...point }] } }];
      const body = JSON.stringify({ resourceMetrics: [{ scopeMetrics: [{ metrics }] }] });
      checkLines(
        new OtlpLineConverter(jsonEncoding, new DroppedSampleCounter()).convert(Buffer.from(body)),
      );
    }),
    { numRuns: 400 },
  );
});
