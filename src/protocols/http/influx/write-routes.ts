/**
 * Implements /ping and the routes that write points: /write of InfluxDB 1.x, /api/v2/write as in
 * 1.8, and the JSON route of 0.8.
 */
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { systemErrorCode } from "../../../base/any-realm.ts";
import { isCronosError } from "../../../base/errors.ts";
import { productVersion } from "../../../base/product-version.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "./influx-route.ts";
import { jsonToLineProtocol } from "./json-points.ts";
import { influxErrorResponse, influxVersion } from "./influx-route.ts";
import { collectLines, LINE_PROTOCOL_BYTES_MAX } from "./convert-lines.ts";
import type { LineGenerator } from "./convert-lines.ts";
import { storeLines } from "./store-lines.ts";

const consistencies: ReadonlySet<string> = new Set(["", "any", "one", "quorum", "all"]);
const precisionsV2: ReadonlyMap<string, string> = new Map([
  ["", ""],
  ["ns", "n"],
  ["us", "u"],
  ["ms", "ms"],
  ["s", "s"],
]);

const noContent: InfluxResponse = { status: 204 };

interface WriteTarget {
  readonly database: string;
  readonly policy: string;
  readonly precision: string;
}

const write: InfluxRoute = {
  methods: ["POST"],
  path: "/write",
  counts: "writes",
  async handle(request, backend) {
    const { query } = request;
    const database = query.get("db") ?? "";
    if (database === "") return influxErrorResponse(400, "database is required");
    const target = {
      database,
      policy: query.get("rp") ?? "",
      precision: query.get("precision") ?? "",
    };
    return writeTo(target, request, backend);
  },
};

const writeV2: InfluxRoute = {
  methods: ["POST"],
  path: "/api/v2/write",
  counts: "writes",
  async handle(request, backend) {
    const { query } = request;
    const unit = query.get("precision") ?? "";
    const precision = precisionsV2.get(unit);
    if (precision === undefined) {
      const text = `invalid precision ${JSON.stringify(unit)} (use ns, us, ms or s)`;
      return influxErrorResponse(400, text);
    }
    const bucket = query.get("bucket") ?? "";
    const [database = "", ...rest] = bucket.split("/");
    if (database === "") {
      const reason = bucket === "" ? slashMissing : "is in db/rp form but has an empty database";
      return influxErrorResponse(404, `bucket name ${JSON.stringify(bucket)} ${reason}`);
    }
    const target = { database, policy: rest.join("/"), precision };
    return writeTo(target, request, backend);
  },
};

const slashMissing = 'is missing a slash; not in "database/retention-policy" format';

/** The write route of InfluxDB 0.8, which takes JSON and responds with an empty 200. */
const writeJson: InfluxRoute = {
  methods: ["POST"],
  path: "/db/{db}/series",
  counts: "writes",
  async handle(request, backend) {
    const { params, query } = request;
    const target = { database: params["db"] ?? "", policy: "", precision: "n" };
    const unit = query.get("time_precision") ?? "";
    const read = (body: Buffer): LineGenerator => jsonToLineProtocol(body, unit);
    const answer = await writeTo(target, request, { ...backend, read });
    return answer.status === 204 ? { status: 200 } : answer;
  },
};

/** Writes a body; `read` converts other formats to line protocol. */
async function writeTo(
  target: WriteTarget,
  request: InfluxRequest,
  { read, ...backend }: InfluxBackend & { readonly read?: (body: Buffer) => LineGenerator },
): Promise<InfluxResponse> {
  const consistency = request.query.get("consistency") ?? "";
  if (!consistencies.has(consistency.toLowerCase())) {
    return influxErrorResponse(400, "invalid consistency level");
  }
  const body = await decompressBody(request);
  if (!Buffer.isBuffer(body)) return body;
  const lines = read === undefined ? body : await collectLines(read(body), request.signal);
  return writeLines({ ...target, lines }, request, backend);
}

async function writeLines(
  target: WriteTarget & { readonly lines: Buffer },
  request: InfluxRequest,
  backend: InfluxBackend,
): Promise<InfluxResponse> {
  try {
    const wanted = { ...target, isStrict: true, isUnordered: true };
    const { message } = await storeLines(wanted, request, backend);
    return message === undefined ? noContent : influxErrorResponse(400, message);
  } catch (error) {
    return responseForWriteError(error, target.database);
  }
}

/**
 * Converts a failed write to a response. Telegraf relies on the exact error messages, and on status
 * 500 for an unknown retention policy.
 */
export function responseForWriteError(error: unknown, database: string): InfluxResponse {
  if (isCronosError(error, "INVALID_ARGUMENT") && typeof error.details["detail"] === "string") {
    return { ...influxErrorResponse(400, error.message), detail: error.details["detail"] };
  }
  if (!isCronosError(error, "NOT_FOUND")) throw error;
  if (error.message.startsWith("database not found")) {
    return influxErrorResponse(404, `database not found: ${JSON.stringify(database)}`);
  }
  return influxErrorResponse(500, error.message);
}

const unpack = promisify(gunzip);

/** Returns the decompressed body, or an error response if it cannot be decompressed. */
export async function decompressBody({
  body,
  headers,
}: InfluxRequest): Promise<Buffer | InfluxResponse> {
  const encoding = String(headers["content-encoding"] ?? "identity").toLowerCase();
  // Also check for gzip's magic bytes, because some clients compress without setting
  // Content-Encoding. No valid text starts with them.
  const isPacked = /^(x-)?gzip$/.test(encoding) || (body[0] === 0x1f && body[1] === 0x8b);
  if (!isPacked && encoding === "identity") return body;
  if (!isPacked) return influxErrorResponse(415, `Content-Encoding must be gzip: got ${encoding}`);
  try {
    return await unpack(body, { maxOutputLength: LINE_PROTOCOL_BYTES_MAX });
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === "ERR_BUFFER_TOO_LARGE")
      return influxErrorResponse(413, "Request Entity Too Large");
    return influxErrorResponse(
      400,
      code === "Z_BUF_ERROR" ? "unexpected EOF" : "gzip: invalid header",
    );
  }
}

const ping: InfluxRoute = {
  methods: ["GET", "HEAD"],
  path: "/ping",
  runsOn: "process",
  isOpen: true,
  async handle({ query }) {
    const verbose = query.get("verbose") ?? "";
    const headers = { "x-cronosdb-version": productVersion };
    if (verbose === "" || verbose === "0" || verbose === "false") return { status: 204, headers };
    return { status: 200, headers, body: { version: influxVersion } };
  },
};

const status: InfluxRoute = {
  methods: ping.methods,
  path: "/status",
  isOpen: true,
  handle: async () => noContent,
};

export const influxWriteRoutes: readonly InfluxRoute[] = [write, writeV2, writeJson, ping, status];
