/**
 * Encodes query results as a ReadResponse. A series is encoded chunk by chunk, which works because
 * protobuf merges concatenated messages.
 */
import { CronosError } from "../../../../base/errors.ts";
import { encodeBytesField, ProtobufReader } from "../../../../base/protobuf.ts";
import type { ResultSeries } from "../../../../engine/series/results/query-result.ts";
import { compareNamesByUtf8 } from "../../../../engine/series/state/statement-context.ts";
import {
  deltaCombinerOf,
  deltaTag,
  parseNonFinite,
} from "../../../../models/series/catalog/metric-mapping.ts";
import type { StoredMetric } from "../../../../models/series/catalog/metric-mapping.ts";
import { MILLISECOND_NS } from "../../../../models/series/catalog/series-time.ts";
import { nameLabel } from "./label-tags.ts";
import type { Label, Sample } from "./messages.ts";
import { timeSeriesCodec } from "./messages.ts";
import type { NameScheme } from "./name-scheme.ts";
import { encodeStaleMarker, isStaleMarker } from "./stale-marker.ts";

/** The maximum size of a response before compression. */
const RESPONSE_BYTES_MAX = 100_000_000;

interface EncodedSeries {
  readonly samples: Buffer[];
  /** The timestamp of the sample that was added last. */
  timestamp: number;
  /** Whether a timestamp repeats or goes back, as when several stored series have these labels. */
  isUnordered: boolean;
  /** Combines two values of one millisecond. If undefined, the later value is returned. */
  combine?: ReturnType<typeof deltaCombinerOf>;
}

export class ReadResponseBuilder {
  /** The series, keyed by their encoded labels as a binary string. */
  readonly #series = new Map<string, EncodedSeries>();
  #length = 0;

  /** Adds a chunk with the columns time, value, non-finite value and stale. Throws TOO_LARGE. */
  add(labels: readonly Label[], chunk: ResultSeries, field: string): void {
    const series = this.#seriesOf(labels);
    const isDelta = chunk.tags.some(([key, value]) => key === deltaTag[0] && value === deltaTag[1]);
    if (isDelta) series.combine = deltaCombinerOf(field);
    const piece = Buffer.concat(samplesOf(chunk, series));
    series.samples.push(piece);
    this.#length += piece.length;
    if (this.#length <= RESPONSE_BYTES_MAX) return;
    const most = `expected at most ${RESPONSE_BYTES_MAX} bytes, query a shorter time range`;
    throw new CronosError("TOO_LARGE", `Response is too large: ${most}`);
  }

  finish(): Buffer {
    const all = Array.from(this.#series, ([labels, { samples, isUnordered, combine }]) => {
      const ordered = isUnordered ? sortSamples(Buffer.concat(samples), combine) : samples;
      return encodeBytesField(1, Buffer.concat([Buffer.from(labels, "latin1"), ...ordered]));
    });
    return encodeBytesField(1, Buffer.concat(all));
  }

  #seriesOf(labels: readonly Label[]): EncodedSeries {
    const key = timeSeriesCodec.encode({ labels, samples: [] }).toString("latin1");
    const known = this.#series.get(key);
    if (known !== undefined) return known;
    const series = { samples: [], timestamp: -Infinity, isUnordered: false };
    this.#series.set(key, series);
    this.#length += key.length;
    return series;
  }
}

/** Returns the labels of a series. As OpenTelemetry specifies, tags with one name share the label. */
export function labelsOf(
  { name: metric, label }: StoredMetric,
  { tags }: ResultSeries,
  scheme: NameScheme,
): Label[] {
  const labels = new Map<string, string>();
  for (const [key, value] of tags) {
    if (value === "") continue;
    const name = scheme.labelName(key);
    labels.set(name, labels.has(name) ? `${labels.get(name)};${value}` : value);
  }
  labels.set(nameLabel, metric);
  if (label !== undefined) labels.set(label.name, label.value);
  return Array.from(labels, ([name, value]) => ({ name, value }))
    .filter(({ value }) => value !== "")
    .toSorted((a, b) => compareNamesByUtf8(a.name, b.name));
}

/** Encodes the samples of a chunk. Staleness markers are encoded separately, as raw bytes. */
function samplesOf({ rows }: ResultSeries, series: EncodedSeries): Buffer[] {
  const pieces: Buffer[] = [];
  let samples: Sample[] = [];
  const flush = (): void => {
    if (samples.length > 0) pieces.push(timeSeriesCodec.encode({ labels: [], samples }));
    samples = [];
  };
  for (const [time, finite, nonFinite, isStale] of rows) {
    if (typeof time !== "bigint") continue;
    const timestamp = Number((time < 0n ? time - MILLISECOND_NS + 1n : time) / MILLISECOND_NS);
    series.isUnordered ||= timestamp <= series.timestamp;
    series.timestamp = timestamp;
    const value = typeof finite === "number" ? finite : parseNonFinite(nonFinite);
    if (value !== undefined) samples.push({ value, timestamp });
    else if (isStale === true) {
      flush();
      pieces.push(encodeStaleMarker(timestamp));
    }
  }
  flush();
  return pieces;
}

/**
 * Sorts encoded samples by time, and returns one for each millisecond: the combination of its
 * values, or else its last sample. Staleness markers are not encoded again, which could change
 * their bits.
 */
function sortSamples(bytes: Buffer, combine: EncodedSeries["combine"]): Buffer[] {
  const reader = new ProtobufReader(bytes);
  const byTime = new Map<number, { readonly field: Buffer; readonly total?: number }>();
  for (const { timestamp, value } of timeSeriesCodec.decode(bytes).samples) {
    const start = reader.at;
    reader.skip(reader.tag());
    const field = bytes.subarray(start, reader.at);
    const earlier = byTime.get(timestamp)?.total;
    if (combine !== undefined && !isStaleMarker(field)) {
      const total = earlier === undefined ? value : combine(earlier, value);
      byTime.set(timestamp, { field, total });
    } else if (earlier === undefined) byTime.set(timestamp, { field });
  }
  return [...byTime]
    .toSorted(([a], [b]) => a - b)
    .map(([timestamp, { field, total }]) => {
      if (total === undefined) return field;
      return timeSeriesCodec.encode({ labels: [], samples: [{ value: total, timestamp }] });
    });
}
