/**
 * Sends the results of a streaming query (GET /query?…&stream=sse|ndjson) on an open connection.
 *
 *              ndjson, one per line           sse
 *   warnings   {"messages":[{…}]}             event: warning, data: {"messages":[{…}]}
 *   rows       {"series":[{…}],"token":"…"}   id: token, data: {"series":[{…}]}
 *   gap        {"gap":true,"token":"…"}       event: gap, id: token, data: {}
 *   heartbeat  an empty line                  the comment ": still here"
 *   end        nothing or {"error":"…"}       event: end, data: {} or {"error":"…"}
 *
 * Warnings, each {"level":"warning","text":"…"}, come first. The stream is read only as fast as the
 * client reads, so nothing is computed or buffered for a stalled client. Rows that go to many
 * clients are encoded once.
 */
import { PassThrough } from "node:stream";
import { toCronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { QueryStreamItem } from "../../../engine/series/standing/query-stream.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { Clock } from "../../../ports/clock.ts";
import { startHeartbeat } from "../heartbeat.ts";
import { quoteJsonStringLikeGo, encodeSeriesJson } from "./encode-json.ts";
import type { InfluxResponse } from "./influx-route.ts";

/** The amount of text buffered for a client before backpressure applies. */
const WAITING_CHARS_MAX = 64 * 1024;

export type StreamFormat = "sse" | "ndjson";

export function isStreamFormat(text: string): text is StreamFormat {
  return text === "sse" || text === "ndjson";
}

export interface StreamResponseOptions {
  readonly form: StreamFormat;
  /** The time unit in nanoseconds, or undefined for RFC 3339 times. */
  readonly unit: bigint | undefined;
  readonly clock: Clock;
  /** Warnings to send before the first row. */
  readonly warnings: readonly string[];
}

/** A cache of encoded chunks by time unit, shared by all clients that receive the same chunk. */
const texts = new WeakMap<SeriesChunk, Map<bigint | undefined, string>>();

export function streamResponse(
  items: AsyncIterableIterator<QueryStreamItem>,
  { form, unit, clock, warnings }: StreamResponseOptions,
): InfluxResponse {
  const body = new PassThrough({ highWaterMark: WAITING_CHARS_MAX });
  const heart = startHeartbeat(body, clock, form === "sse" ? ": still here\n\n" : "\n");
  const finish = (): void => void items.return?.();
  body.once("close", () => {
    heart.cancel();
    finish();
  });
  void writeItems(body, items, (item) => itemText(item, form, unit)).then((failure) => {
    if (!body.destroyed) body.end(lastText(failure, form));
  });
  // Write something now, so that the client sees the stream open before the first row.
  body.write(form === "sse" ? ": open\n\n" : "\n");
  if (warnings.length > 0) body.write(warningText(warnings, form));
  const type = form === "sse" ? "text/event-stream" : "application/x-ndjson";
  return {
    status: 200,
    headers: { "content-type": type, "cache-control": "no-store", "x-accel-buffering": "no" },
    body,
    finish,
  };
}

/** Resolves at the end of the stream, with the error if there was one. */
async function writeItems(
  body: PassThrough,
  items: AsyncIterable<QueryStreamItem>,
  textOf: (item: QueryStreamItem) => string,
): Promise<string | undefined> {
  try {
    for await (const item of items) {
      if (body.destroyed) break;
      if (!body.write(textOf(item))) await waitForDrain(body);
    }
    return undefined;
  } catch (thrown) {
    const error = toCronosError(thrown);
    return error.kind === "internal" ? "internal error" : error.message;
  }
}

function itemText(item: QueryStreamItem, form: StreamFormat, unit: bigint | undefined): string {
  const { token } = item;
  if (item.kind === "gap") {
    return form === "sse"
      ? `event: gap\nid: ${token}\ndata: {}\n\n`
      : `{"gap":true,"token":"${token}"}\n`;
  }
  const series = seriesText(item.chunk, unit);
  return form === "sse"
    ? `id: ${token}\ndata: {"series":[${series}]}\n\n`
    : `{"series":[${series}],"token":"${token}"}\n`;
}

function warningText(warnings: readonly string[], form: StreamFormat): string {
  const messages = warnings.map(
    (text) => `{"level":"warning","text":${quoteJsonStringLikeGo(text)}}`,
  );
  const data = `{"messages":[${messages.join(",")}]}`;
  return form === "sse" ? `event: warning\ndata: ${data}\n\n` : `${data}\n`;
}

function seriesText(chunk: SeriesChunk, unit: bigint | undefined): string {
  const known = getOrCreate(texts, chunk, () => new Map());
  return getOrCreate(known, unit, () => encodeSeriesJson(chunk, unit));
}

function lastText(failure: string | undefined, form: StreamFormat): string {
  const data = failure === undefined ? "{}" : `{"error":${quoteJsonStringLikeGo(failure)}}`;
  if (form === "sse") return `event: end\ndata: ${data}\n\n`;
  return failure === undefined ? "" : `${data}\n`;
}

/** Resolves when the stream accepts more, or is closed. */
function waitForDrain(stream: PassThrough): Promise<void> {
  if (stream.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off("drain", done);
      stream.off("close", done);
      resolve();
    };
    stream.on("drain", done);
    stream.on("close", done);
  });
}
