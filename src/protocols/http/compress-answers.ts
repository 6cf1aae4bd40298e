/** Compresses long JSON answers for clients that take gzip, in Node's other threads. */
import { constants, gzip } from "node:zlib";
import type { FastifyInstance } from "fastify";
import { acceptsEncoding } from "./accepts-encoding.ts";

/** Shorter answers fit into a few packets anyway. */
const CHARACTERS_MIN = 4096;
/** Those threads also sync the log: more answers at a time are sent as they are. */
const AT_ONCE_MAX = 2;

export function compressAnswers(server: FastifyInstance): void {
  let running = 0;
  // oxlint-disable-next-line max-params -- the framework's hook
  server.addHook("onSend", (request, reply, payload, done) => {
    // Streams are no texts, nor is what the routes of InfluxDB and the console send.
    if (typeof payload !== "string" || payload.length < CHARACTERS_MIN) return done();
    if (!String(reply.getHeader("content-type")).startsWith("application/json")) return done();
    const vary = reply.getHeader("vary");
    reply.header("vary", vary === undefined ? "Accept-Encoding" : `${vary}, Accept-Encoding`);
    if (running === AT_ONCE_MAX || !acceptsEncoding(request.headers, "gzip")) return done();
    running++;
    gzip(payload, { level: constants.Z_BEST_SPEED }, (error, packed) => {
      running--;
      if (error !== null) return done();
      reply.header("content-encoding", "gzip");
      done(null, packed);
    });
  });
}
