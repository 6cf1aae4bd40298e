/**
 * Parses JSON request bodies, with or without a byte-order mark. A large body is parsed in pieces
 * (json-scan.ts), and other requests are served in between.
 */
import { isUtf8 } from "node:buffer";
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { parseJsonFragment, parseJsonBytes } from "../../base/plain-json.ts";
import { formatLineAndColumn, normalizeToUtf8 } from "../../base/plain-text.ts";
import { stringifyPayloadsInWorker } from "./heavy-json.ts";
import { errorWithStatus } from "./http-errors.ts";
import { SPLITTABLE_ARRAY_FIELD_NAME, JsonCostScanner } from "./json-scan.ts";
import type { JsonArrayChunkRange } from "./json-scan.ts";
import type { BodyFormat } from "./route.ts";
import { exemptFromRequestTimeout } from "./streamed-body.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

/** The content types of newline-delimited JSON. */
const lineTypes = ["application/x-ndjson", "application/ndjson", "application/jsonl"];

/** The largest body that is read before the credentials are checked. */
const unauthenticatedBytesMax = 64 * 1024;
/** The number of bytes scanned in one tick of the event loop, which takes a few milliseconds. */
const scannedBytes = 1024 * 1024;

/** The sizes of bodies that were sent without Content-Length. */
const undeclaredSizes = new WeakMap<FastifyRequest, number>();

/** Installs this parser in the server. Bodies that are not JSON are rejected on every path. */
export function installBodyParsers(server: FastifyInstance, clock: SchedulerClock): void {
  server.removeAllContentTypeParsers();
  const pause = () => nextSlice(clock);
  const read = async (request: FastifyRequest, body: string | Buffer): Promise<unknown> => {
    const { "content-encoding": encoding = "identity" } = request.headers;
    // Skip the body of a request to an unknown path, so that it gets 404 rather than a parse error.
    if (request.is404) return undefined;
    if (request.headers["content-length"] === undefined) undeclaredSizes.set(request, body.length);
    if (encoding === "identity") {
      const isText = formOf(request) !== "value";
      return isText ? normalizeToUtf8(body as Buffer) : parseJsonBodyInSteps(body as Buffer, pause);
    }
    throw errorWithStatus(415, `Body must not be compressed: got ${encoding.slice(0, 100)}`);
  };
  const jsonTypes = ["application/json", "application/merge-patch+json"];
  server.addContentTypeParser(jsonTypes, { parseAs: "buffer" }, read);
  server.addContentTypeParser(lineTypes, (request, body, done) => {
    const { headers, is404 } = request;
    const { "content-encoding": encoding = "identity" } = headers;
    if (is404) done(null, undefined);
    else if (formOf(request) !== "text or lines") done(unknownType(headers["content-type"]));
    else if (encoding === "identity") {
      exemptFromRequestTimeout(request.raw);
      done(null, body);
    } else done(errorWithStatus(415, `Body must not be compressed: got ${encoding.slice(0, 100)}`));
  });
  server.addContentTypeParser("*", (request, _body, done) => {
    const { headers, is404 } = request;
    // Accept any Content-Type if the body is empty, because some clients send the header
    // regardless.
    done(is404 || !hasBody(headers) ? null : unknownType(headers["content-type"]), undefined);
  });
}

/** The Fastify route config that passes a route's `bodyForm` to the body parser. */
export interface RouteBodyConfig {
  readonly bodyForm?: BodyFormat | undefined;
  /** Whether the route finishes work, so that its body never waits for memory. */
  readonly isUrgent?: boolean | undefined;
}

function formOf({ routeOptions }: FastifyRequest): BodyFormat {
  return (routeOptions.config as RouteBodyConfig).bodyForm ?? "value";
}

/** Returns whether the body is streamed to the route instead of being buffered. */
export function isBodyStreamedToRoute(request: FastifyRequest): boolean {
  const header = request.headers["content-type"];
  if (header === undefined) return false;
  const [type = ""] = header.toLowerCase().split(";");
  return formOf(request) === "text or lines" && lineTypes.includes(type.trim());
}

/**
 * Returns the Content-Length of a buffered body, or 0 if the body is streamed or has no such
 * header.
 */
export function bufferedBodyContentLength(request: FastifyRequest): number {
  return isBodyStreamedToRoute(request) ? 0 : Number(request.headers["content-length"] ?? 0);
}

/** Returns the size of a buffered body that had no Content-Length, or 0 for any other body. */
export function bodyBytesIfNoContentLength(request: FastifyRequest): number {
  return undeclaredSizes.get(request) ?? 0;
}

/** Whether a request with these headers has a body that is not empty. */
export function hasBody(headers: IncomingHttpHeaders): boolean {
  const { "content-length": length = "0", "transfer-encoding": encoding } = headers;
  return encoding !== undefined || length !== "0";
}

/** Whether the credentials must be checked first: a large body may take much memory. */
export function hasLargeBody(headers: IncomingHttpHeaders): boolean {
  const { "content-length": length = "0", "transfer-encoding": encoding } = headers;
  return encoding !== undefined || Number(length) > unauthenticatedBytesMax;
}

/** Parses a body, calling `pause` between steps. Returns undefined for an empty body. */
export async function parseJsonBodyInSteps(
  given: Buffer,
  pause: () => Promise<void>,
): Promise<unknown> {
  const body = normalizeToUtf8(given);
  const scan = new JsonCostScanner(body);
  // Yield to the event loop first, because concatenating a large body has already taken time.
  if (body.length > scannedBytes) await pause();
  while (!scan.step(scannedBytes)) await pause();
  const { pieces } = scan;
  if (pieces.length === 0) {
    const isToBeLightened = scan.isHeavy && isUtf8(body);
    const light = isToBeLightened
      ? await stringifyPayloadsInWorker(body.toString("utf8"))
      : undefined;
    return light === undefined ? parseJsonBody(body) : JSON.parse(light);
  }
  if (scan.isHeavy) {
    throw new CronosError("TOO_LARGE", "Body has too many values besides its events");
  }
  await pause();
  // Let parseJsonBody() reject invalid UTF-8, which would decode to U+FFFD and make different names
  // equal.
  if (!isUtf8(body)) return parseJsonBody(body);
  let items: unknown[] = [];
  let list: unknown[] = [];
  for (const piece of pieces) {
    await pause();
    for (const item of await itemsOf(body, piece)) items.push(item);
    if (!piece.isLast) continue;
    list = items;
    items = [];
  }
  if (pieces.at(-1)?.isLast !== true) {
    throw notJson(`it ends too early, at ${lineAndColumnAt(body, body.length)}`);
  }
  const value = parseJsonFragment(textAround(body, pieces), "Body", (text, at) => {
    return lineAndColumnAt(body, offsetInBody(pieces, Buffer.byteLength(text.slice(0, at))));
  });
  // The scan guarantees that the value is an object. If the field occurs twice, the last array
  // wins.
  (value as Record<string, unknown>)[SPLITTABLE_ARRAY_FIELD_NAME] = list;
  return value;
}

async function itemsOf(body: Buffer, piece: JsonArrayChunkRange): Promise<readonly unknown[]> {
  const { start, end, isHeavy } = piece;
  const text = `[${body.toString("utf8", start, end)}]`;
  const light = isHeavy ? await stringifyPayloadsInWorker(text) : undefined;
  if (light !== undefined) return JSON.parse(light);
  const items = parseJsonFragment(text, "Body", (part, at) => {
    return lineAndColumnAt(body, start - 1 + Buffer.byteLength(part.slice(0, at)));
  });
  if (Array.isArray(items) && items.length > 0) return items;
  throw notJson(`${lineAndColumnAt(body, end)} has unexpected ","`);
}

function notJson(fault: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Body must be JSON: ${fault}`);
}

/** Returns the body's text without the pieces, which leaves the events array empty. */
function textAround(body: Buffer, pieces: readonly JsonArrayChunkRange[]): string {
  let text = "";
  let at = 0;
  let isFirst = true;
  for (const { start, end, isLast } of pieces) {
    if (isFirst) text += body.toString("utf8", at, start);
    isFirst = isLast;
    at = end;
  }
  return text + body.toString("utf8", at);
}

/** Converts an offset in the result of textAround() to an offset in the body. */
function offsetInBody(pieces: readonly JsonArrayChunkRange[], at: number): number {
  let bodyOffset = at;
  for (const { start, end, isLast } of pieces) {
    if (start <= bodyOffset) bodyOffset += end - start + (isLast ? 0 : 1);
  }
  return bodyOffset;
}

/** Returns the line and column of a byte offset. */
function lineAndColumnAt(body: Buffer, at: number): string {
  const before = body.toString("utf8", 0, at);
  return formatLineAndColumn(before, before.length);
}

/** Parses a body in one step. Returns undefined for an empty body. */
export function parseJsonBody(body: Buffer): unknown {
  if (body.length === 0) return undefined;
  return parseJsonBytes(body, "Body");
}

function unknownType(type: string | undefined): Error {
  const named = type === undefined ? "none" : type.slice(0, 100);
  return errorWithStatus(415, `Content-Type must be application/json: got ${named}`);
}
