/**
 * Reads the parameters of a /query request from the URL or from a form. In a multipart form, the
 * query may be a file named q.
 */
import { isError } from "../../../base/any-realm.ts";
import { normalizeToUtf8 } from "../../../base/plain-text.ts";
import type { QueryParameters } from "../../../influxql/bind-parameters.ts";
import type { InfluxRequest } from "./influx-route.ts";

/** The maximum number of parts read from a multipart form. */
const PARTS_MAX = 100;

/** Returns the request's parameters by name. Form fields override URL parameters. */
export function readRequestParameters(request: InfluxRequest): ReadonlyMap<string, string> {
  const type = String(request.headers["content-type"] ?? "");
  if (request.method !== "POST" || request.body.length === 0) return request.query;
  if (/^application\/x-www-form-urlencoded\b/i.test(type)) {
    const form = new URLSearchParams(request.body.toString("utf8"));
    return withDefaults(firstOfEach(form), request.query);
  }
  const [, quoted, plain] =
    /^multipart\/form-data\b.*?;\s*boundary=(?:"([^"]+)"|([^;\s]+))/i.exec(type) ?? [];
  const boundary = quoted ?? plain;
  if (boundary === undefined) return request.query;
  return withDefaults(multipartFields(request.body, boundary), request.query);
}

function firstOfEach(form: Iterable<[string, string]>): Map<string, string> {
  const fields = new Map<string, string>();
  for (const [name, value] of form) if (!fields.has(name)) fields.set(name, value);
  return fields;
}

function withDefaults(
  fields: ReadonlyMap<string, string>,
  others: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  return new Map([...others, ...fields]);
}

/**
 * Returns the fields and files of a multipart form (RFC 7578) by name. Malformed parts are skipped.
 */
function multipartFields(body: Buffer, boundary: string): Map<string, string> {
  const fields = new Map<string, string>();
  const mark = `--${boundary}`;
  // Latin-1 maps each byte to one character, so the parts can be split first and decoded
  // afterwards.
  const parts = body.toString("latin1").split(mark, PARTS_MAX);
  for (const part of parts.slice(1)) {
    const headEnd = part.indexOf("\r\n\r\n");
    if (part.startsWith("--") || headEnd < 0) continue;
    const [, name] = /;\s*name="([^"]*)"/i.exec(part.slice(0, headEnd)) ?? [];
    if (name === undefined || fields.has(name)) continue;
    const content = part.slice(headEnd + 4).replace(/\r\n$/, "");
    fields.set(name, normalizeToUtf8(Buffer.from(content, "latin1")).toString("utf8"));
  }
  return fields;
}

/** Parses the bound parameters in `params`. Throws if the text is not a JSON object. */
export function parseBoundParameters(text: string | undefined): QueryParameters {
  if (text === undefined || text === "") return {};
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    const reason = isError(error) ? error.message : "bad JSON";
    throw new Error(`error parsing query parameters: ${reason}`, { cause: error });
  }
  // The Go client sends null if there are no parameters.
  if (parsed === null) return {};
  if (typeof parsed !== "object" || Array.isArray(parsed)) {
    throw new Error("error parsing query parameters: expected a JSON object");
  }
  return Object.fromEntries(Object.entries(parsed));
}

/**
 * Converts the `epoch` parameter to a time unit in nanoseconds, or to undefined for RFC 3339 times.
 * An unknown unit means nanoseconds.
 */
export function parseEpochUnit(epoch: string | undefined): bigint | undefined {
  if (epoch === undefined || epoch === "") return undefined;
  return epochUnits.get(epoch) ?? 1n;
}

const epochUnits: ReadonlyMap<string, bigint> = new Map([
  ["n", 1n],
  ["ns", 1n],
  ["u", 1000n],
  ["ms", 1_000_000n],
  ["s", 1_000_000_000n],
  ["m", 60_000_000_000n],
  ["h", 3_600_000_000_000n],
]);
