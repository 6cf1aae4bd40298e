/** Sends the result of a route's handler, which may be a long-lived stream. */
import type { FastifyReply } from "fastify";
import type { OutgoingHttpHeaders } from "node:http";
import { Socket } from "node:net";
import { Readable } from "node:stream";
import { isPeerGone, PEER_GONE } from "../paced-close.ts";
import type { RouteResult } from "./route.ts";
import { BufferReusingResponseBody } from "./buffer-reusing-response-body.ts";

/**
 * The idle time on a long-lived stream after which the kernel sends TCP keepalive probes, for ten
 * seconds. It sends no probes while data is unacknowledged, so they must finish before the next
 * heartbeat (heartbeat.ts).
 */
const keepaliveMs = 4_000;

/** Sends a response. A stream's `finish` function is kept in `endless` while the stream is open. */
export function sendResponse(
  answer: RouteResult,
  reply: FastifyReply,
  endless: Set<() => void>,
): FastifyReply {
  const { status, body, contentType, headers, finish, abandon } = answer;
  reply.code(status);
  if (headers !== undefined) reply.headers(headers);
  if (contentType !== undefined) reply.header("content-type", contentType);
  if (body instanceof Readable || body instanceof BufferReusingResponseBody) {
    // x-accel-buffering keeps nginx from buffering the stream.
    reply.header("cache-control", "no-store").header("x-accel-buffering", "no");
  }
  if (body instanceof BufferReusingResponseBody) {
    if (reply.request.method === "HEAD") return reply.send();
    reply.hijack().raw.writeHead(status, reply.getHeaders() as OutgoingHttpHeaders);
    void body.writeTo(reply.raw);
    return reply;
  }
  if (body instanceof Readable) {
    if (reply.request.method === "HEAD") {
      body.destroy();
      return reply.send();
    }
    if (finish !== undefined) {
      const { socket } = reply.raw;
      // Requests from Fastify's inject(), used in tests, have no real socket to enable keepalive
      // on.
      if (socket instanceof Socket) socket.setKeepAlive(true, keepaliveMs);
      endless.add(finish);
      body.once("close", () => endless.delete(finish));
    }
    if (abandon !== undefined) {
      const { socket } = reply.request;
      if (isPeerGone(socket)) abandon();
      socket.once(PEER_GONE, abandon);
      body.once("close", () => socket.off(PEER_GONE, abandon));
    }
  }
  return reply.send(body);
}
