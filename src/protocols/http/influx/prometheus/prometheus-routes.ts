/** Implements Prometheus remote write and remote read, at the same paths as InfluxDB 1.x. */
import { CronosError } from "../../../../base/errors.ts";
import type { InfluxResponse, InfluxBackend, InfluxRequest, InfluxRoute } from "../influx-route.ts";
import { influxErrorResponse } from "../influx-route.ts";
import { collectLines, forEachTimeSliced } from "../convert-lines.ts";
import { DroppedSampleCounter } from "../dropped-samples.ts";
import { storeLines } from "../store-lines.ts";
import { responseForWriteError } from "../write-routes.ts";
import { readRequestCodec } from "./messages.ts";
import { answerReadQuery } from "./remote-read.ts";
import { samplesToLineProtocol, detectRemoteWriteV2 } from "./remote-write.ts";
import { encodeSnappy, decompressSnappy } from "../../../../base/snappy.ts";

/** The maximum decompressed size of a write request. vmagent sends up to 8 MiB, Prometheus less. */
const WRITE_REQUEST_BYTES_MAX = 10_000_000;
/** The maximum decompressed size of a read request. */
const READ_REQUEST_BYTES_MAX = 1_000_000;

const write: InfluxRoute = {
  methods: ["POST"],
  path: "/api/v1/prom/write",
  counts: "writes",
  async handle(request, backend) {
    const database = request.query.get("db") ?? "";
    const drops = new DroppedSampleCounter();
    try {
      const outcome = await writeSamples(request, backend, drops);
      if (outcome.headers === undefined) drops.fail(outcome.error);
      return outcome;
    } catch (error) {
      drops.fail(error);
      return responseForWriteError(error, database);
    } finally {
      drops.report(backend, { protocol: "prometheus", database });
    }
  },
};

/**
 * The drop reasons that cause an error response, because the sender can avoid them. Exemplars
 * occur in normal requests, so they cause none.
 */
const refusals = ["invalid", "refused", "native_histogram"] as const;

/** Stores the samples of a request. The response has headers only if the samples could be read. */
async function writeSamples(
  request: InfluxRequest,
  backend: InfluxBackend,
  drops: DroppedSampleCounter,
): Promise<InfluxResponse> {
  const { query, headers, body, signal } = request;
  const database = query.get("db") ?? "";
  if (database === "") return influxErrorResponse(400, "database is required");
  const encoding = String(headers["content-encoding"] ?? "snappy");
  if (encoding !== "snappy") {
    return influxErrorResponse(415, `Content-Encoding must be snappy: got ${encoding}`);
  }
  const version = versionOf(String(headers["content-type"] ?? ""));
  if (version === undefined) return influxErrorResponse(415, unknownMessage);
  const message = decompress(body, WRITE_REQUEST_BYTES_MAX);
  // Reject a version 2 body that is declared as version 1. It would look empty, so its samples
  // would be acknowledged and lost.
  const marks: true[] = [];
  if (version === 1)
    await forEachTimeSliced(detectRemoteWriteV2(message), (mark) => marks.push(mark));
  if (marks.length > 0) return influxErrorResponse(415, unnamedVersion2);
  const lines = await collectLines(samplesToLineProtocol(message, version, drops), signal);
  const target = { database, policy: query.get("rp") ?? "", precision: "ms", lines };
  const wanted = { ...target, isUnordered: true, replacesPoints: true };
  const outcome = await storeLines(wanted, request, backend);
  drops.addOutcome(outcome);
  const written = { headers: writtenHeaders(outcome.stored ?? 0) };
  const dropped = drops.countOf(refusals);
  if (dropped === 0) return { status: 204, ...written };
  const error = `partial write: ${drops.examplesOf(refusals)} dropped=${dropped}`;
  return { ...influxErrorResponse(400, error), ...written };
}

const unknownMessage =
  "Content-Type must have no proto, prometheus.WriteRequest or io.prometheus.write.v2.Request";
const unnamedVersion2 =
  "Content-Type must have proto=io.prometheus.write.v2.Request for a body of remote write 2.0";

/**
 * Returns the remote write version that a Content-Type names (1 by default), or undefined for an
 * unknown message type.
 */
function versionOf(type: string): 1 | 2 | undefined {
  const [, message = "prometheus.WriteRequest"] = /;\s*proto="?([^";\s]*)/i.exec(type) ?? [];
  if (message === "prometheus.WriteRequest") return 1;
  return message === "io.prometheus.write.v2.Request" ? 2 : undefined;
}

/**
 * Returns the headers that report how much was written. Without them, a remote write 2 client
 * assumes that nothing was stored.
 */
function writtenHeaders(samples: number): Record<string, string> {
  return Object.fromEntries(
    Object.entries({ samples, histograms: 0, exemplars: 0 }).map(([what, count]) => {
      return [`x-prometheus-remote-write-${what}-written`, String(count)];
    }),
  );
}

const read: InfluxRoute = {
  methods: ["POST"],
  path: "/api/v1/prom/read",
  reads: true,
  counts: "queries",
  async handle(request, backend) {
    const database = request.query.get("db") ?? "";
    if (database === "") return influxErrorResponse(400, "database is required");
    const message = decompress(request.body, READ_REQUEST_BYTES_MAX);
    const [select, ...others] = readRequestCodec.decode(message).queries;
    if (select === undefined || others.length > 0) {
      const limit = "currently only supports one query at a time";
      return influxErrorResponse(400, `Prometheus read endpoint ${limit}`);
    }
    const body = encodeSnappy(await answerReadQuery(select, { database, request, backend }));
    const headers = { "content-type": "application/x-protobuf", "content-encoding": "snappy" };
    return { status: 200, headers, body };
  },
};

export const prometheusRoutes: readonly InfluxRoute[] = [write, read];

/** Decompresses a Snappy body. Throws INVALID_ARGUMENT. */
function decompress(body: Buffer, bytesMax: number): Buffer {
  const message = decompressSnappy(body, bytesMax);
  if (message !== undefined) return message;
  const text = `snappy: corrupt input, or more than ${bytesMax} bytes`;
  throw new CronosError("INVALID_ARGUMENT", text);
}
