/**
 * Limits the total size of the bodies that are being received from all clients: each may be large,
 * and many slow ones would fill the memory.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { FastifyInstance } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { isStreamed } from "./read-body.ts";

export const BODIES_BYTES_MAX = 128 * 1024 * 1024;
/** Smaller bodies are always accepted. */
const SMALL_BYTES = 256 * 1024;
/** The size assumed for a body without Content-Length, or one that is a stream. */
const UNTOLD_BYTES = 4 * 1024 * 1024;

/**
 * Rejects a large body with OVERLOADED while others use the capacity; a single one is always
 * accepted.
 */
export function limitBodies(server: FastifyInstance): void {
  let taken = 0;
  server.addHook("onRequest", (request, reply, done) => {
    const bytes = isStreamed(request) ? UNTOLD_BYTES : bytesOf(request.headers);
    if (bytes > SMALL_BYTES) {
      if (taken > 0 && taken + bytes > BODIES_BYTES_MAX) {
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
  return coding === undefined ? Number(length ?? 0) : UNTOLD_BYTES;
}
