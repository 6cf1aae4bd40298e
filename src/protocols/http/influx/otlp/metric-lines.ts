/**
 * Converts an ExportMetricsServiceRequest to lines, one for each data point. An invalid resource,
 * scope, metric or data point drops only its own points; a malformed container refuses the request.
 */
import { isCronosError } from "../../../../base/errors.ts";
import { deltaTag, formatSampleField } from "../../../../models/series/catalog/metric-mapping.ts";
import { SERIES_FIELD_KEY_BYTES_MAX } from "../../../../models/series/lines/line-scan.ts";
import { formatSeriesKey } from "../../../../models/series/lines/series-key.ts";
import { LINE_PROTOCOL_BYTES_MAX, linesTooLargeError } from "../convert-lines.ts";
import type { LineGenerator } from "../convert-lines.ts";
import type { DroppedSampleCounter } from "../dropped-samples.ts";
import { sortTags, startTimeField } from "./delta-writer.ts";
import type { Delta } from "./delta-writer.ts";
import { invalidOtlpError } from "./messages.ts";
import type { OtlpEncoding, EncodedField } from "./messages.ts";
import { fieldsOfPoint } from "./point-fields.ts";
import { readOtlpAttributes, asInteger, readRepeatedField, asMessage, asString } from "./values.ts";

/**
 * A request with more invalid data points than this is rejected, because an invalid point costs as
 * much time as many valid points.
 */
const INVALID_POINTS_MAX = 50_000;

const deltaTemporalities: readonly unknown[] = [1, 1n, "1", "AGGREGATION_TEMPORALITY_DELTA"];

/** The metric name and tags that a data point inherits from its enclosing messages. */
interface Context {
  readonly metric: string;
  readonly tags: ReadonlyMap<string, string>;
  readonly isDelta?: boolean;
  /** If set, the reason why all points in the container are dropped. */
  readonly fault?: string;
}

/**
 * The fields of one series and time, in line protocol. A gauge or sum can share its point with a
 * histogram or summary of the same name, because their fields have different names.
 */
interface PendingPoint {
  readonly key: string;
  readonly time: bigint;
  number: string;
  distribution: string;
}

/** Maps each container type to its header: the field that applies to all of its contents. */
const headers: Readonly<Record<string, string>> = {
  ResourceMetrics: "resource",
  ScopeMetrics: "scope",
  Metric: "name",
  Numbers: "aggregationTemporality",
  Histogram: "aggregationTemporality",
  ExponentialHistogram: "aggregationTemporality",
  Summary: "aggregationTemporality",
};

export class OtlpLineConverter {
  /** The deltas of the request. convert() yields no lines for them: see delta-writer.ts. */
  readonly deltas: Delta[] = [];
  /**
   * The other data points, by series and time. They are written as one line, because a second line
   * would replace the first.
   */
  readonly #points = new Map<string, PendingPoint>();
  #characters = 0;
  readonly #encoding: OtlpEncoding;
  readonly #drops: DroppedSampleCounter;

  constructor(encoding: OtlpEncoding, drops: DroppedSampleCounter) {
    this.#encoding = encoding;
    this.#drops = drops;
  }

  /** Yields the lines for an encoded request. Throws INVALID_ARGUMENT. */
  *convert(bytes: Buffer): LineGenerator {
    const request = { name: "Body", type: "Request", bytes };
    yield* this.#collect(request, { metric: "", tags: new Map() });
    for (const { key, number, distribution, time } of this.#points.values()) {
      const fields = number && distribution ? `${number},${distribution}` : number || distribution;
      yield `${key} ${fields} ${time}`;
    }
  }

  *#collect(container: EncodedField, outer: Context): LineGenerator {
    const headerName = headers[container.type];
    let header: EncodedField | undefined;
    // Find the header field in a first pass, because it may come after the contents that it applies
    // to.
    for (const part of headerName === undefined ? [] : this.#encoding.partsOf(container)) {
      if (part !== undefined && part.name === headerName) header = part;
      yield;
    }
    const context = header === undefined ? outer : this.#withHeader(outer, header);
    for (const part of this.#encoding.partsOf(container)) {
      if (part === undefined || part.name === headerName) yield;
      else if (part.name === "dataPoints") yield void this.#tryAdd(part, context);
      else yield* this.#collect(part, context);
    }
    yield;
  }

  #withHeader(outer: Context, header: EncodedField): Context {
    try {
      const value = this.#encoding.decode(header);
      if (header.name === "name") return { ...outer, metric: asString(value, "name") };
      if (header.name === "aggregationTemporality") {
        const isDelta = deltaTemporalities.includes(value);
        return isDelta ? withTags({ ...outer, isDelta }, [deltaTag]) : outer;
      }
      const message = asMessage(value, header.name);
      const names = (header.name === "scope" ? ["name", "version"] : []).map((name) => {
        return [`otel.scope.${name}`, asString(message.get(name), name)] as const;
      });
      return withTags(outer, [...names, ...readOtlpAttributes(message)]);
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      return { ...outer, fault: `${header.name}: ${error.message}` };
    }
  }

  #tryAdd(part: EncodedField, context: Context): void {
    const name = `metric ${JSON.stringify(context.metric.slice(0, 100))}`;
    let fault = context.fault ?? (context.metric === "" ? "it has no name" : undefined);
    try {
      if (fault === undefined) return this.#add(part, context, name);
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      fault = error.message;
    }
    this.#drops.add("invalid", `${name}: ${fault}`);
    if (this.#drops.countOf(["invalid"]) <= INVALID_POINTS_MAX) return;
    throw invalidOtlpError(
      `More than ${INVALID_POINTS_MAX} data points are invalid: ${name}: ${fault}`,
    );
  }

  #add(part: EncodedField, context: Context, name: string): void {
    const point = asMessage(this.#encoding.decode(part), "a data point");
    const time = asInteger(point.get("timeUnixNano"), "timeUnixNano", "unsigned");
    if (time === 0n) throw invalidOtlpError("a data point has no timeUnixNano");
    const { metric, isDelta = false } = context;
    const tags = sortTags(withTags(context, readOtlpAttributes(point)).tags);
    const key = formatSeriesKey(metric, tags);
    const fields = fieldsOfPoint(point, part.type).map(([field, value]) => {
      return typeof value === "string" ? `${field}=${value}` : formatSampleField(field, value);
    });
    const start = isDelta
      ? asInteger(point.get("startTimeUnixNano"), "startTimeUnixNano", "unsigned")
      : 0n;
    if (start !== 0n) fields.push(`${startTimeField}=${start}u`);
    const { length: exemplars } = readRepeatedField(point, "exemplars");
    this.#drops.add("exemplar", `exemplars of ${name} are not stored`, exemplars);
    const text = fields.join(",");
    this.#characters += key.length + text.length;
    if (this.#characters > LINE_PROTOCOL_BYTES_MAX) throw linesTooLargeError();
    if (isDelta) return void this.deltas.push({ metric, tags, key, fields, time });
    const identity = `${time} ${key}`;
    const pending = this.#points.get(identity) ?? { key, time, number: "", distribution: "" };
    const kind = part.type === "NumberPoint" ? "number" : "distribution";
    if (pending[kind] !== "" && pending[kind] !== text) {
      this.#drops.add("refused", `${name}: a data point with the same attributes and time follows`);
    }
    pending[kind] = text;
    this.#points.set(identity, pending);
  }
}

/**
 * Adds tags to a context. If a key already has a different value, the old value is kept as
 * `outer.KEY`, so that points of different resources cannot overwrite each other.
 */
function withTags(context: Context, added: readonly (readonly [string, string])[]): Context {
  if (added.length === 0) return context;
  const tags = new Map(context.tags);
  let length = 0;
  for (const [given, text] of added) {
    let key = given;
    let value: string | undefined = text;
    while (value !== undefined && value !== "") {
      const before: string | undefined = tags.get(key);
      tags.set(key, value);
      length += key.length + value.length;
      if (length > SERIES_FIELD_KEY_BYTES_MAX)
        throw invalidOtlpError(`attributes exceed ${SERIES_FIELD_KEY_BYTES_MAX} bytes`);
      key = `outer.${key}`;
      value = before === value ? undefined : before;
    }
  }
  return { ...context, tags };
}
