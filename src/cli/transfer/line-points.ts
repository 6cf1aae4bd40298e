/** Reads lines of line protocol with the server's parser, so both reject the same lines. */
import { isUtf8 } from "node:buffer";
import { parsePrecisionName, pointTimeFromMs } from "../../models/series/catalog/precision.ts";
import type { PointTime } from "../../models/series/catalog/precision.ts";
import { fieldTypeName } from "../../models/series/columns/field-type.ts";
import { fromBinaryString } from "../../models/series/index/series-tags.ts";
import {
  invalidUtf8Message,
  appendLikelyCause,
} from "../../models/series/lines/parse-error-hints.ts";
import {
  asciiCodes,
  endOfFieldKey,
  endOfFieldValue,
  parseMeasurementName,
  scanLine,
  binaryStringAt,
} from "../../models/series/lines/line-scan.ts";
import type { LineByteRanges, ByteSpan } from "../../models/series/lines/line-scan.ts";
import { timeColumnName, unescapeName } from "../../models/series/lines/line-text.ts";
import {
  parseLineFields,
  parseLineTags,
  parseLineTime,
} from "../../models/series/lines/line-protocol-ingester.ts";
import type { LineProtocolBlock, PointLineByteRange } from "./line-blocks.ts";
import type { FieldKind } from "./series-schema.ts";

/** The maximum length of a line or reason that is quoted in an error. */
const SHOWN_MAX = 1000;
const SERIES_CACHED_MAX = 100_000;

export interface LineProtocolSeries {
  readonly measurement: string;
  readonly tags: readonly (readonly [string, string])[];
}

export interface PointField {
  readonly name: string;
  readonly kind: FieldKind;
  readonly value: number | bigint | string | boolean;
}

export interface LineProtocolPoint {
  readonly series: LineProtocolSeries;
  readonly fields: readonly PointField[];
  readonly time: PointTime;
  readonly parts: LineByteRanges;
}

export class LineProtocolPointParser {
  readonly #bytes: Buffer;
  readonly #source: Parameters<typeof parseLineTime>[0];
  readonly #isForeign: boolean;
  readonly #series = new Map<string, LineProtocolSeries>();

  /** `nowMs` is the time of lines without a timestamp. */
  constructor({ bytes, points, target }: LineProtocolBlock, nowMs: number) {
    const precision = parsePrecisionName(target.precision ?? "");
    this.#bytes = bytes;
    const now = pointTimeFromMs(nowMs, precision);
    this.#source = { bytes, precision, defaultTime: () => now };
    this.#isForeign = !isUtf8(bytes.subarray(points[0]?.start, points.at(-1)?.end));
  }

  /** Returns the parsed point, or the error that the server would report for the line. */
  read({ line, start, end }: PointLineByteRange): LineProtocolPoint | string {
    const bytes = this.#bytes;
    const foreign = this.#isForeign
      ? invalidUtf8Message(bytes.subarray(start, end), line)
      : undefined;
    const parts = foreign ?? scanLine(bytes, start, end);
    const time = typeof parts === "string" ? parts : parseLineTime(this.#source, parts, end);
    if (typeof parts === "string" || typeof time === "string") {
      const text = bytes.toString("utf8", start, Math.min(end, start + SHOWN_MAX));
      const reason = foreign ?? appendLikelyCause(text, String(time).slice(0, SHOWN_MAX));
      const hasMore = bytes.subarray(start, end).includes(asciiCodes.newline);
      const more = hasMore ? "; the lines that its quotes enclose are refused with it" : "";
      return `unable to parse '${text}${end > start + SHOWN_MAX ? "…" : ""}': ${reason}${more}`;
    }
    const fields = parseLineFields(bytes, parts.fields).map(({ raw, type, value }) => {
      return { name: fromBinaryString(unescapeName(raw)), kind: fieldTypeName(type), value };
    });
    return { series: this.#seriesOf(parts), fields, time, parts };
  }

  /**
   * Returns the line with an explicit timestamp, so that sending it twice stores only one point.
   */
  withTimestamp({ parts, time }: LineProtocolPoint): string {
    const count = toUnixNanoseconds(time) / this.#source.precision.ns;
    return `${this.#bytes.toString("utf8", parts.key.start, parts.fields.end)} ${count}`;
  }

  /** The values of fields named `time`, which the server leaves out. */
  timeFields({ start, end }: ByteSpan): string[] {
    const found: string[] = [];
    for (let at = start; at < end;) {
      const keyEnd = endOfFieldKey(this.#bytes, at, end);
      const valueEnd = endOfFieldValue(this.#bytes, keyEnd + 1, end);
      if (
        keyEnd - at === timeColumnName.length &&
        binaryStringAt(this.#bytes, at, keyEnd) === timeColumnName
      ) {
        found.push(this.#bytes.toString("utf8", keyEnd + 1, valueEnd));
      }
      at = valueEnd + 1;
    }
    return found;
  }

  #seriesOf(parts: LineByteRanges): LineProtocolSeries {
    const key = binaryStringAt(this.#bytes, parts.key.start, parts.key.end);
    let series = this.#series.get(key);
    if (series !== undefined) return series;
    const tags = parseLineTags(this.#bytes, parts).map(([name, value]) => {
      return [fromBinaryString(name), fromBinaryString(value)] as const;
    });
    series = { measurement: fromBinaryString(parseMeasurementName(this.#bytes, parts)), tags };
    if (this.#series.size < SERIES_CACHED_MAX) this.#series.set(key, series);
    return series;
  }
}

export function toUnixNanoseconds({ seconds, nanos }: PointTime): bigint {
  return BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
}
