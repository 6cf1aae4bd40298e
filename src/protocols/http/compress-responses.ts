/** Compresses long JSON responses for clients that accept gzip, using Node's thread pool. */
import { constants, gzip } from "node:zlib";
import type { FastifyInstance } from "fastify";
import { acceptsEncoding } from "./accepts-encoding.ts";

/** Responses shorter than this fit into a few packets and are not compressed. */
const CHARACTERS_MIN = 4096;
/**
 * The maximum number of concurrent compressions; further responses are sent uncompressed. The limit
 * is low because the same thread pool syncs the log.
 */
const CONCURRENT_MAX = 2;

export interface RouteCompressionConfig {
  /** By default only strings are compressed, which excludes InfluxDB responses and console files. */
  readonly compressesBytes?: boolean;
}

export function compressResponses(server: FastifyInstance): void {
  let running = 0;
  // oxlint-disable-next-line max-params -- the framework's hook
  server.addHook("onSend", (request, reply, payload, done) => {
    const isBytes = Buffer.isBuffer(payload);
    if ((typeof payload !== "string" && !isBytes) || payload.length < CHARACTERS_MIN) return done();
    const config = request.routeOptions.config as RouteCompressionConfig | undefined;
    if (isBytes && config?.compressesBytes !== true) return done();
    if (!String(reply.getHeader("content-type")).startsWith("application/json")) return done();
    const vary = reply.getHeader("vary");
    reply.header("vary", vary === undefined ? "Accept-Encoding" : `${vary}, Accept-Encoding`);
    if (running === CONCURRENT_MAX || !acceptsEncoding(request.headers, "gzip")) return done();
    running++;
    gzip(payload, { level: constants.Z_BEST_SPEED }, (error, packed) => {
      running--;
      if (error !== null) return done();
      reply.header("content-encoding", "gzip");
      done(null, packed);
    });
  });
}
