/**
 * Converts a Prometheus write request to line protocol, with the mapping of InfluxDB 1.x: the
 * metric name is the measurement, all labels (including the name) are tags, and the sample is the
 * field `value`. metric-mapping.ts has the fields for NaN, infinities and staleness markers.
 * Everything else is counted as dropped, series by series.
 *
 * In version 2 of the protocol, labels are indexes into the request's symbol table.
 */
import { isUtf8 } from "node:buffer";
import { asBuffer } from "../../../../base/as-buffer.ts";
import { CronosError, isCronosError } from "../../../../base/errors.ts";
import {
  ProtobufReader,
  WIRE_TYPE_BYTES,
  WIRE_TYPE_FIXED64,
  WIRE_TYPE_VARINT,
} from "../../../../base/protobuf.ts";
import {
  formatSampleField,
  labelNameToTagKey,
  nameLabel,
  namelessMeasurement,
  staleField,
} from "../../../../models/series/catalog/metric-mapping.ts";
import { SERIES_FIELD_KEY_BYTES_MAX } from "../../../../models/series/lines/line-scan.ts";
import { formatSeriesKey } from "../../../../models/series/lines/series-key.ts";
import type { LineGenerator, LinePieces } from "../convert-lines.ts";
import type { DroppedSampleCounter } from "../dropped-samples.ts";
import { FastSeriesConverter } from "./fast-series-converter.ts";
import { isStaleMarker } from "./stale-marker.ts";

/** The maximum size of the symbol table in a version 2 request. */
const SYMBOLS_MAX = 1_000_000;
/** The number of protobuf fields to read before the caller may yield to the event loop. */
const STEP_FIELDS = 256;

const bytesTag = (field: number): number => (field << 3) | WIRE_TYPE_BYTES;
/** The protobuf tags that differ between the two protocol versions. */
const tagsOf = {
  1: { series: bytesTag(1), exemplar: bytesTag(3), histogram: bytesTag(4) },
  2: { series: bytesTag(5), exemplar: bytesTag(4), histogram: bytesTag(3) },
} as const;
const labelTag = bytesTag(1);
const sampleTag = bytesTag(2);
const symbolTag = bytesTag(4);
const singleReferenceTag = (1 << 3) | WIRE_TYPE_VARINT;

interface DecodeContext {
  readonly version: 1 | 2;
  /** The symbol table. An entry is undefined if the symbol is not valid UTF-8. */
  readonly symbols: readonly (string | undefined)[];
  readonly drops: DroppedSampleCounter;
}

/**
 * Yields a line for each sample of a decompressed request. Throws INVALID_ARGUMENT or TOO_LARGE.
 */
export function* samplesToLineProtocol(
  request: Buffer,
  version: 1 | 2,
  drops: DroppedSampleCounter,
): LinePieces {
  const symbols: (string | undefined)[] = [];
  const bounds: number[] = [];
  for (const bytes of version === 2 ? fieldsOf(request, symbolTag) : []) {
    if (bytes === undefined) yield;
    else if (symbols.push(textOf(bytes)) <= SYMBOLS_MAX) {
      const start = bytes.byteOffset - request.byteOffset;
      bounds.push(start, start + bytes.length);
    } else {
      const text = `Request has too many symbols: expected at most ${SYMBOLS_MAX}`;
      throw new CronosError("TOO_LARGE", text);
    }
  }
  const fast = new FastSeriesConverter(request, version === 2 ? bounds : undefined);
  const reader = new ProtobufReader(request);
  const seriesTag = tagsOf[version].series;
  for (let tag = reader.tag(), seen = 1; tag !== 0; tag = reader.tag(), seen++) {
    if (seen % STEP_FIELDS === 0) yield;
    if (tag !== seriesTag) {
      reader.skip(tag);
      continue;
    }
    const start = reader.skipBytes();
    const isDone = start === reader.at || fast.convert(start, reader.at);
    if (!isDone || fast.isFull) yield fast.take();
    if (!isDone)
      yield* linesOfSeries(request.subarray(start, reader.at), { version, symbols, drops });
  }
  yield fast.take();
}

/**
 * Yields true if the request contains a version 2 series. The two versions share no top-level field
 * number.
 */
export function* detectRemoteWriteV2(request: Buffer): Generator<true | undefined> {
  for (const bytes of fieldsOf(request, tagsOf[2].series)) {
    yield bytes && true;
    if (bytes !== undefined) return;
  }
}

/**
 * Yields each field that has the tag `wanted`, and undefined where the caller may yield to the
 * event loop.
 */
function* fieldsOf(message: Uint8Array, wanted: number): Generator<Uint8Array | undefined> {
  const reader = new ProtobufReader(message);
  for (let tag = reader.tag(), seen = 1; tag !== 0; tag = reader.tag(), seen++) {
    if (tag === wanted) yield reader.view();
    else reader.skip(tag);
    if (seen % STEP_FIELDS === 0) yield;
  }
}

function* linesOfSeries(bytes: Uint8Array, reading: DecodeContext): LineGenerator {
  const { drops, version } = reading;
  const labels = new Labels(reading);
  const counts = { samples: 0, exemplars: 0, histograms: 0 };
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.tag(), seen = 1; tag !== 0; tag = reader.tag(), seen++) {
    if (tag === sampleTag) counts.samples++;
    else if (tag === tagsOf[version].exemplar) counts.exemplars++;
    else if (tag === tagsOf[version].histogram) counts.histograms++;
    if (tag === labelTag) labels.read(reader.view());
    else if (tag === singleReferenceTag && version === 2) labels.refer(reader.varint());
    else reader.skip(tag);
    if (seen % STEP_FIELDS === 0) yield;
  }
  const key = labels.key();
  const name = JSON.stringify(labels.metric.slice(0, 100));
  drops.add("exemplar", `exemplars of ${name} are not stored`, counts.exemplars);
  drops.add("native_histogram", `${name}: native histograms cannot be stored`, counts.histograms);
  if (key === undefined) drops.add("invalid", `series ${name} ${labels.fault}`, counts.samples);
  else {
    for (const sample of fieldsOf(bytes, sampleTag)) {
      yield sample && `${key} ${sampleText(sample)}`;
    }
  }
  yield;
}

/** Returns the field and timestamp of a sample's line. */
function sampleText(sample: Uint8Array): string {
  const reader = new ProtobufReader(sample);
  let value = 0;
  let time = 0;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ((2 << 3) | WIRE_TYPE_VARINT)) time = reader.varint();
    else reader.skip(tag);
    if (tag === ((1 << 3) | WIRE_TYPE_FIXED64))
      value = asBuffer(sample).readDoubleLE(reader.at - 8);
  }
  const isStale = Number.isNaN(value) && isStaleMarker(sample);
  return `${isStale ? `${staleField}=true` : formatSampleField("value", value)} ${time}`;
}

/** Collects the labels of one series, and records the first error in `fault`. */
class Labels {
  fault: string | undefined;
  readonly #reading: DecodeContext;
  readonly #values = new Map<string, string>();
  #length = 0;
  /** In version 2, the symbol index of a label name whose value has not been read yet. */
  #open: number | undefined;

  constructor(reading: DecodeContext) {
    this.#reading = reading;
  }

  get metric(): string {
    return this.#values.get(nameLabel) || namelessMeasurement;
  }

  /** Reads one version 1 label, or a packed list of version 2 symbol references. */
  read(bytes: Uint8Array): void {
    if (this.fault !== undefined) return;
    const reader = new ProtobufReader(bytes);
    try {
      if (this.#reading.version === 2) {
        while (reader.at < reader.end && this.fault === undefined) this.refer(reader.varint());
        return;
      }
      const texts: (string | undefined)[] = ["", ""];
      for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
        if (tag !== bytesTag(1) && tag !== bytesTag(2)) reader.skip(tag);
        else texts[(tag >> 3) - 1] = textOf(reader.view());
      }
      this.#add(texts[0], texts[1]);
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      this.fault ??= `has a malformed label: ${error.message}`;
    }
  }

  refer(symbolIndex: number): void {
    const { symbols } = this.#reading;
    if (symbolIndex < 0 || symbolIndex >= symbols.length) {
      this.fault ??= `has labels_refs ${symbolIndex}: expected a number below ${symbols.length}`;
    }
    if (this.#open !== undefined) this.#add(symbols[this.#open], symbols[symbolIndex]);
    this.#open = this.#open === undefined ? symbolIndex : undefined;
  }

  /** Returns the series key that starts each line, or undefined if `fault` is set. */
  key(): string | undefined {
    if (this.#open !== undefined) this.fault ??= "has an odd number of labels_refs";
    return this.fault === undefined ? formatSeriesKey(this.metric, [...this.#values]) : undefined;
  }

  #add(label: string | undefined, value: string | undefined): void {
    const name = label && labelNameToTagKey(label);
    if (this.fault !== undefined) return;
    if (name === undefined || value === undefined) this.fault = "has a label that is not UTF-8";
    else if (name === "") this.fault = "has a label without a name";
    else if ((this.#values.get(name) ?? value) !== value) {
      this.fault = `has the label ${JSON.stringify(name.slice(0, 100))} twice`;
    } else if ((this.#length += name.length + value.length + 2) > SERIES_FIELD_KEY_BYTES_MAX) {
      this.fault = `has labels that are too long: expected at most ${SERIES_FIELD_KEY_BYTES_MAX} bytes`;
    } else this.#values.set(name, value);
  }
}

function textOf(bytes: Uint8Array): string | undefined {
  const text = asBuffer(bytes).toString("utf8");
  return text.includes("\ufffd") && !isUtf8(bytes) ? undefined : text;
}
