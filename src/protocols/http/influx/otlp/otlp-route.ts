/** Implements POST /v1/metrics, which receives OpenTelemetry metrics as protobuf or JSON. */
import { isCronosError } from "../../../../base/errors.ts";
import { normalizeToUtf8 } from "../../../../base/plain-text.ts";
import { encodeBytesField, encodeVarintField } from "../../../../base/protobuf.ts";
import { collectLines } from "../convert-lines.ts";
import { DroppedSampleCounter } from "../dropped-samples.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "../influx-route.ts";
import { storeLinesCreatingDatabase, storeLines } from "../store-lines.ts";
import { decompressBody } from "../write-routes.ts";
import { DeltaWriter } from "./delta-writer.ts";
import { jsonEncoding, protobufEncoding } from "./messages.ts";
import { OtlpLineConverter } from "./metric-lines.ts";

/**
 * The database used if the request names none. Exporters are usually configured with only a host
 * and port.
 */
const defaultDatabase = "otel";
const protobufHeaders = { "content-type": "application/x-protobuf" };

/** The HTTP status and the code of google.rpc.Status, for errors that a retry does not fix. */
const failures = [
  ["INVALID_ARGUMENT", 400, 3],
  ["NOT_FOUND", 404, 5],
  ["PERMISSION_DENIED", 403, 7],
  ["TOO_LARGE", 413, 8],
] as const;

const deltaWriters = new WeakMap<InfluxBackend["writes"], DeltaWriter>();

interface Export {
  readonly database: string;
  readonly isJson: boolean;
  readonly drops: DroppedSampleCounter;
}

export const otlpRoute: InfluxRoute = {
  methods: ["POST"],
  path: "/v1/metrics",
  counts: "writes",
  async handle(request, backend) {
    const { query, headers } = request;
    const database = query.get("db") ?? String(headers["x-cronosdb-database"] ?? defaultDatabase);
    const isJson = /^application\/json\b/i.test(String(headers["content-type"]));
    const sent = { database, isJson, drops: new DroppedSampleCounter() };
    try {
      return await exportMetrics(request, backend, sent);
    } catch (error) {
      const [, status] = failures.find(([code]) => isCronosError(error, code)) ?? [];
      if (status !== undefined && isCronosError(error)) return failure(status, error.message, sent);
      sent.drops.fail(error);
      throw error;
    } finally {
      sent.drops.report(backend, { protocol: "otlp", database });
    }
  },
};

async function exportMetrics(
  request: InfluxRequest,
  backend: InfluxBackend,
  sent: Export,
): Promise<InfluxResponse> {
  const { database, isJson, drops } = sent;
  const type = String(request.headers["content-type"] ?? "none");
  if (!isJson && !/^application\/(?:x-)?protobuf\b/i.test(type)) {
    const expected = "Content-Type must be application/x-protobuf or application/json";
    return failure(415, `${expected}: got ${type}`, { ...sent, isJson: true });
  }
  const body = await decompressBody(request);
  if (!Buffer.isBuffer(body)) return failure(body.status, body.error ?? "", sent);
  const metrics = new OtlpLineConverter(isJson ? jsonEncoding : protobufEncoding, drops);
  const lines = await collectLines(
    metrics.convert(isJson ? normalizeToUtf8(body) : body),
    request.signal,
  );
  const policy = request.query.get("rp") ?? "";
  const store = database === defaultDatabase ? storeLinesCreatingDatabase : storeLines;
  const { caller, client, signal } = request;
  const { deltas } = metrics;
  // The stored deltas are read on behalf of any caller that may write them, and of no other.
  const measurements = new Set(deltas.map(({ metric }) => metric));
  if (deltas.length > 0)
    backend.access.authorizeWrite(caller, { database, lines, client, measurements });
  const writer = deltaWriters.get(backend.writes) ?? new DeltaWriter();
  deltaWriters.set(backend.writes, writer);
  const outcome = await writer.write(deltas, { database, request, backend }, async (placed) => {
    const all =
      deltas.length === 0 ? lines : Buffer.concat([lines, await collectLines(placed, signal)]);
    const options = { isUnordered: true, widensIntegers: true, replacesPoints: true };
    return store({ database, policy, lines: all, ...options }, request, backend);
  });
  drops.addOutcome(outcome);
  const rejected = drops.countOf(["invalid", "refused"]);
  // If no points were rejected, OTLP clients treat `errorMessage` as a warning.
  const errorMessage = drops.examplesOf(["invalid", "refused", "exemplar"]);
  if (isJson) {
    const partialSuccess = { rejectedDataPoints: String(rejected), errorMessage };
    return { status: 200, body: errorMessage === "" ? {} : { partialSuccess } };
  }
  const partial = Buffer.concat([
    encodeVarintField(1, rejected),
    encodeBytesField(2, errorMessage),
  ]);
  const answer = errorMessage === "" ? Buffer.alloc(0) : encodeBytesField(1, partial);
  return { status: 200, headers: protobufHeaders, body: answer };
}

/** Records the failure, and returns a google.rpc.Status in the encoding of the request. */
function failure(status: number, message: string, { isJson, drops }: Export): InfluxResponse {
  drops.fail(message);
  const [, , code] = failures.find(([, known]) => known === status) ?? failures[0];
  if (isJson) return { status, body: { code, message } };
  const body = Buffer.concat([encodeVarintField(1, code), encodeBytesField(2, message)]);
  return { status, headers: protobufHeaders, body };
}
