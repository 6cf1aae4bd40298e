/**
 * Fastify joins the chunks of a body when it ends, which takes about a millisecond for each megabyte.
 * So that a turn of the event loop has only one such step, each large body waits for a time slice.
 */
import { PassThrough } from "node:stream";
import type { Readable } from "node:stream";
import type { FastifyRequest } from "fastify";
import { waitForSlice } from "./open-request.ts";

const SMALL_BODY_BYTES = 1024 * 1024;

/** A body of more than `bytesMax` is left as it is, because it is refused without being read. */
export function endingInTurn(request: FastifyRequest, body: Readable, bytesMax: number): Readable {
  const bytes = Number(request.headers["content-length"] ?? 0);
  if (!(bytes > SMALL_BODY_BYTES && bytes <= bytesMax)) return body;
  const delayed = new PassThrough();
  // Nothing listens for errors if the request is answered without reading its body.
  delayed.on("error", () => {});
  body.on("error", (error) => delayed.destroy(error));
  body.on("end", () => void Promise.resolve(waitForSlice(request)).then(() => delayed.end()));
  // The body stays unread until Fastify reads it.
  delayed.once("resume", () => body.pipe(delayed, { end: false }));
  return delayed;
}
