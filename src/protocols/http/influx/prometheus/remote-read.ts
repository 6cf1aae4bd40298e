/** Translates a read request of Prometheus to a SELECT, and its result to the response. */
import { CronosError } from "../../../../base/errors.ts";
import { encodeBytesField } from "../../../../base/protobuf.ts";
import type {
  QueryResultItem,
  ResultSeries,
} from "../../../../engine/series/results/query-result.ts";
import { quoteName, quoteString } from "../../../../influxql/quote.ts";
import { MILLISECOND_NS } from "../../../../models/series/catalog/series-time.ts";
import type { Label, LabelMatcher, RemoteReadQuery, Sample } from "./messages.ts";
import { readRequestCodec, timeSeriesCodec } from "./messages.ts";
import { encodeStaleMarker } from "./stale-marker.ts";
import { tagKeyToLabelName, labelNameToTagKey } from "./label-tags.ts";
import { compareNamesByUtf8 } from "../../../../engine/series/state/statement-context.ts";

/** The maximum size of a response before compression. */
const RESPONSE_BYTES_MAX = 100_000_000;

const nameLabel = "__name__";
const operators = ["=", "!=", "=~", "!~"];

export interface TranslatedQuery {
  readonly text: string;
  readonly parameters: Readonly<Record<string, unknown>>;
}

/** Returns a name, string or regular expression as it is written in the query. */
type Literal = (kind: keyof typeof quoters, text: string) => string;

const quoters = {
  identifier: quoteName,
  string: quoteString,
  regex: (source: string): string => `/${source.replaceAll("/", "\\/")}/`,
};

/**
 * Translates the queries of a ReadRequest to InfluxQL. Throws INVALID_ARGUMENT if the request is
 * malformed.
 */
export function translateReadRequest(request: Buffer): TranslatedQuery[] {
  return readRequestCodec.decode(request).queries.map(selectOf);
}

function selectOf({ from, to, matchers }: RemoteReadQuery): TranslatedQuery {
  const parameters: Record<string, unknown> = {};
  const literal: Literal = (kind, text) => {
    // InfluxQL cannot quote these characters in every kind of literal, so such values become bound
    // parameters.
    if (!/[\n\r\0]/.test(text)) return quoters[kind](text);
    const name = `p${Object.keys(parameters).length}`;
    parameters[name] = { [kind]: text };
    return `$${name}`;
  };
  const conditions = [`time >= ${from}ms`, `time <= ${to}ms`];
  let source = "/.*/";
  for (const matcher of matchers) {
    const isName = matcher.name === nameLabel && matcher.type === 0;
    if (isName) source = literal("identifier", matcher.value);
    else conditions.push(conditionOn(matcher, literal));
  }
  const where = conditions.join(" AND ");
  const text = `SELECT value, stale::boolean FROM ${source} WHERE ${where} GROUP BY *`;
  return { text, parameters };
}

/**
 * Translates a matcher to a tag condition. Prometheus anchors regular expressions at both ends, and
 * its dot matches a newline.
 */
function conditionOn({ type, name, value }: LabelMatcher, literal: Literal): string {
  const operator = operators[type];
  if (operator === undefined) {
    throw new CronosError("INVALID_ARGUMENT", `Invalid matcher type ${type}: expected 0 to 3`);
  }
  const isExpression = operator.includes("~");
  const operand = isExpression ? literal("regex", `^(?s:${value})$`) : literal("string", value);
  return `${literal("identifier", labelNameToTagKey(name))}::tag ${operator} ${operand}`;
}

/**
 * Encodes the result of one query as a ReadResponse. Rejects with INVALID_ARGUMENT if the query
 * failed, or with TOO_LARGE. A series is encoded chunk by chunk, which works because protobuf
 * merges concatenated messages.
 */
export async function encodeReadResponse(events: AsyncIterable<QueryResultItem>): Promise<Buffer> {
  const all: Buffer[] = [];
  let pieces: Buffer[] = [];
  let length = 0;
  for await (const event of events) {
    if (event.kind === "end") {
      if (event.error !== undefined) throw new CronosError("INVALID_ARGUMENT", event.error);
      continue;
    }
    const labels = pieces.length === 0 ? labelsOf(event.series) : [];
    const piece = Buffer.concat([
      timeSeriesCodec.encode({ labels, samples: [] }),
      ...samplesOf(event.series),
    ]);
    length += piece.length;
    if (length > RESPONSE_BYTES_MAX) {
      const most = `expected at most ${RESPONSE_BYTES_MAX} bytes, query a shorter time range`;
      throw new CronosError("TOO_LARGE", `Response is too large: ${most}`);
    }
    pieces.push(piece);
    if (event.series.isPartial) continue;
    all.push(encodeBytesField(1, Buffer.concat(pieces)));
    pieces = [];
  }
  return encodeBytesField(1, Buffer.concat(all));
}

function labelsOf({ tags }: ResultSeries): Label[] {
  return tags
    .flatMap(([key, value]) => (value === "" ? [] : [{ name: tagKeyToLabelName(key), value }]))
    .toSorted((a, b) => compareNamesByUtf8(a.name, b.name));
}

/**
 * Encodes the samples of a series in time order. Staleness markers are encoded separately, as raw
 * bytes.
 */
function samplesOf({ rows }: ResultSeries): Buffer[] {
  const pieces: Buffer[] = [];
  let samples: Sample[] = [];
  const flush = (): void => {
    if (samples.length > 0) pieces.push(timeSeriesCodec.encode({ labels: [], samples }));
    samples = [];
  };
  for (const [time, value, isStale] of rows) {
    if (typeof time !== "bigint") continue;
    const timestamp = Number(time / MILLISECOND_NS);
    if (typeof value === "number" || typeof value === "bigint") {
      samples.push({ value: Number(value), timestamp });
    } else if (isStale === true) {
      flush();
      pieces.push(encodeStaleMarker(timestamp));
    }
  }
  flush();
  return pieces;
}
