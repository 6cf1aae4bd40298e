/**
 * Limits the total size of the request bodies that are being received from all clients. Without
 * this limit, many large, slow uploads would exhaust the memory.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { isBodyStreamedToRoute } from "./read-body.ts";

export const TOTAL_BODY_BYTES_MAX = 128 * 1024 * 1024;
/** Bodies up to this size are always accepted. */
const SMALL_BYTES = 256 * 1024;
/** The size assumed for a body that is streamed or has no Content-Length. */
const UNKNOWN_LENGTH_BYTES = 4 * 1024 * 1024;

/**
 * Adds a hook that rejects a large body with OVERLOADED if the total would exceed the limit. A
 * large body is always accepted when no other large body is in progress.
 */
export function limitTotalBodyBytes(server: FastifyInstance): void {
  let taken = 0;
  server.addHook("onRequest", (request, reply, done) => {
    const bytes = isBodyStreamedToRoute(request) ? UNKNOWN_LENGTH_BYTES : bytesOf(request.headers);
    if (bytes > SMALL_BYTES) {
      if (taken > 0 && taken + bytes > TOTAL_BODY_BYTES_MAX) {
        done(new CronosError("OVERLOADED", "Too many large requests are in progress: try again"));
        return;
      }
      taken += bytes;
      reply.raw.once("close", () => (taken -= bytes));
    }
    done();
  });
}

function bytesOf({ "content-length": length, "transfer-encoding": coding }: IncomingHttpHeaders) {
  return coding === undefined ? Number(length ?? 0) : UNKNOWN_LENGTH_BYTES;
}
