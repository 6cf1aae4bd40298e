/**
 * Encodes query results as a ReadResponse. A series is encoded chunk by chunk, which works because
 * protobuf merges concatenated messages.
 */
import { CronosError } from "../../../../base/errors.ts";
import { encodeBytesField, ProtobufReader } from "../../../../base/protobuf.ts";
import type { ResultSeries } from "../../../../engine/series/results/query-result.ts";
import { compareNamesByUtf8 } from "../../../../engine/series/state/statement-context.ts";
import { parseNonFinite } from "../../../../models/series/catalog/metric-mapping.ts";
import type { StoredMetric } from "../../../../models/series/catalog/metric-mapping.ts";
import { MILLISECOND_NS } from "../../../../models/series/catalog/series-time.ts";
import { nameLabel, tagKeyToLabelName } from "./label-tags.ts";
import type { Label, Sample } from "./messages.ts";
import { timeSeriesCodec } from "./messages.ts";
import { encodeStaleMarker } from "./stale-marker.ts";

/** The maximum size of a response before compression. */
const RESPONSE_BYTES_MAX = 100_000_000;

interface EncodedSeries {
  readonly samples: Buffer[];
  /** Whether several stored series have these labels, so that the samples must be sorted. */
  isMerged: boolean;
}

export class ReadResponseBuilder {
  /** The series, keyed by their encoded labels as a binary string. */
  readonly #series = new Map<string, EncodedSeries>();
  /** The series that the next chunk continues. */
  #open: EncodedSeries | undefined;
  #length = 0;

  /** Adds a chunk with the columns time, value, non-finite value and stale. Throws TOO_LARGE. */
  add(metric: StoredMetric, chunk: ResultSeries): void {
    const series = this.#open ?? this.#begin(labelsOf(metric, chunk));
    const piece = Buffer.concat(samplesOf(chunk));
    series.samples.push(piece);
    this.#open = chunk.isPartial ? series : undefined;
    this.#length += piece.length;
    if (this.#length <= RESPONSE_BYTES_MAX) return;
    const most = `expected at most ${RESPONSE_BYTES_MAX} bytes, query a shorter time range`;
    throw new CronosError("TOO_LARGE", `Response is too large: ${most}`);
  }

  finish(): Buffer {
    const all = Array.from(this.#series, ([labels, { samples, isMerged }]) => {
      const ordered = isMerged ? sortSamples(Buffer.concat(samples)) : samples;
      return encodeBytesField(1, Buffer.concat([Buffer.from(labels, "latin1"), ...ordered]));
    });
    return encodeBytesField(1, Buffer.concat(all));
  }

  #begin(labels: readonly Label[]): EncodedSeries {
    const key = timeSeriesCodec.encode({ labels, samples: [] }).toString("latin1");
    const series = this.#series.get(key) ?? { samples: [], isMerged: false };
    series.isMerged = this.#series.has(key);
    this.#series.set(key, series);
    this.#length += key.length;
    return series;
  }
}

function labelsOf({ name: metric, label }: StoredMetric, { tags }: ResultSeries): Label[] {
  const labels = new Map(tags.map(([key, value]) => [tagKeyToLabelName(key), value]));
  labels.set(nameLabel, metric);
  if (label !== undefined) labels.set(label.name, label.value);
  return Array.from(labels, ([name, value]) => ({ name, value }))
    .filter(({ value }) => value !== "")
    .toSorted((a, b) => compareNamesByUtf8(a.name, b.name));
}

/** Encodes the samples of a chunk. Staleness markers are encoded separately, as raw bytes. */
function samplesOf({ rows }: ResultSeries): Buffer[] {
  const pieces: Buffer[] = [];
  let samples: Sample[] = [];
  const flush = (): void => {
    if (samples.length > 0) pieces.push(timeSeriesCodec.encode({ labels: [], samples }));
    samples = [];
  };
  for (const [time, finite, nonFinite, isStale] of rows) {
    if (typeof time !== "bigint") continue;
    const timestamp = Number(time / MILLISECOND_NS);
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

/** Sorts encoded samples by time. They are not encoded again, which could change a marker's bits. */
function sortSamples(bytes: Buffer): Buffer[] {
  const { samples } = timeSeriesCodec.decode(bytes);
  const reader = new ProtobufReader(bytes);
  const encoded = samples.map(({ timestamp }) => {
    const start = reader.at;
    reader.skip(reader.tag());
    return { timestamp, field: bytes.subarray(start, reader.at) };
  });
  return encoded.sort((a, b) => a.timestamp - b.timestamp).map(({ field }) => field);
}
