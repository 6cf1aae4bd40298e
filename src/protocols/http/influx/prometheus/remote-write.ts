/**
 * What Prometheus writes, as 1.x stores it: the name of the metric is the measurement, labels are
 * tags (the name, too), the sample is the field `value`. Samples that are no number are left out,
 * but for markers of series that have ended: those are the field `stale`, which is true.
 *
 * Requests of version 2 have each text once, and labels are places in this list.
 */
import { CronosError } from "../../../../base/errors.ts";
import { ProtobufReader, wireBytes } from "../../../../base/protobuf.ts";
import type { Point } from "../../../../engine/series/results/point-lines.ts";
import { linesOfPoints } from "../../../../engine/series/results/point-lines.ts";
import type { Label, WrittenSeries } from "./messages.ts";
import { symbolSeries, writtenSeries } from "./messages.ts";
import { staleSamples } from "./stale-marker.ts";

/** Bytes of one series of a request: Prometheus sends a few samples of each. */
const SERIES_BYTES_MAX = 1_000_000;
/** Characters of all lines: each sample has the labels of its series again. */
const LINES_MAX = 25_000_000;
/** Texts of a request of version 2. */
const SYMBOLS_MAX = 200_000;

const nameLabel = "__name__";
const namelessMeasurement = "prom_metric_not_specified";
/** The fields of a request that are a series, by version, and a text. */
const seriesTags = { 1: (1 << 3) | wireBytes, 2: (5 << 3) | wireBytes } as const;
const symbolTag = (4 << 3) | wireBytes;

export interface WrittenSamples {
  /** Line protocol. */
  readonly lines: string;
  readonly samples: number;
  /** Native histograms, for which there are no lines. */
  readonly histograms: number;
}

/** Reads a request that was unpacked. Throws INVALID_ARGUMENT or TOO_LARGE. */
export function samplesOf(request: Buffer, version: 1 | 2): WrittenSamples {
  const symbols = version === 2 ? symbolsOf(request) : [];
  const lines: string[] = [];
  let [length, samples, histograms] = [0, 0, 0];
  for (const bytes of fieldsOf(request, seriesTags[version])) {
    if (bytes.length === 0) continue;
    if (bytes.length > SERIES_BYTES_MAX) throw tooLarge("one series, in bytes", SERIES_BYTES_MAX);
    const series = version === 2 ? withLabels(bytes, symbols) : writtenSeries.decode(bytes);
    samples += series.samples.length;
    histograms += series.histograms.length;
    for (const point of pointsOf(series, staleSamples(bytes))) {
      const line = linesOfPoints([point]);
      length += line.length + 1;
      if (length > LINES_MAX) throw tooLarge("samples with labels, in characters", LINES_MAX);
      lines.push(line);
    }
  }
  return { lines: lines.join("\n"), samples, histograms };
}

/** Whether it has series of version 2. The versions have no field in common. */
export function isVersion2(request: Buffer): boolean {
  return fieldsOf(request, seriesTags[2]).next().done !== true;
}

function* fieldsOf(request: Buffer, wanted: number): Generator<Uint8Array> {
  const reader = new ProtobufReader(request);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === wanted) yield reader.view();
    else reader.skip(tag);
  }
}

function symbolsOf(request: Buffer): string[] {
  const symbols: string[] = [];
  for (const { buffer, byteOffset, byteLength } of fieldsOf(request, symbolTag)) {
    if (symbols.length === SYMBOLS_MAX) throw tooLarge("symbols", SYMBOLS_MAX);
    symbols.push(Buffer.from(buffer, byteOffset, byteLength).toString("utf8"));
  }
  return symbols;
}

function withLabels(bytes: Uint8Array, symbols: readonly string[]): WrittenSeries {
  const { labelsRefs, ...series } = symbolSeries.decode(bytes);
  let length = 0;
  const symbol = (at: number | undefined): string => {
    const text = symbols[at ?? -1];
    if (text === undefined) {
      const expected = `expected two numbers below ${symbols.length} for each label`;
      throw new CronosError("INVALID_ARGUMENT", `Invalid labels_refs ${at ?? ""}: ${expected}`);
    }
    length += text.length;
    if (length > SERIES_BYTES_MAX) throw tooLarge("labels of a series", SERIES_BYTES_MAX);
    return text;
  };
  const labels: Label[] = [];
  for (let at = 0; at < labelsRefs.length; at += 2) {
    labels.push({ name: symbol(labelsRefs[at]), value: symbol(labelsRefs[at + 1]) });
  }
  return { labels, ...series };
}

function tooLarge(what: string, most: number): CronosError {
  return new CronosError("TOO_LARGE", `Request has too much of ${what}: expected at most ${most}`);
}

function pointsOf({ labels, samples }: WrittenSeries, stale: ReadonlySet<number>): Point[] {
  const tags = Object.fromEntries(labels.map(({ name, value }) => [name, value]));
  const measurement = tags[nameLabel] ?? namelessMeasurement;
  return samples.flatMap(({ value, timestamp: time }, place): Point[] => {
    if (stale.has(place)) return [{ measurement, tags, fields: { stale: true }, time }];
    return Number.isFinite(value) ? [{ measurement, tags, fields: { value }, time }] : [];
  });
}
