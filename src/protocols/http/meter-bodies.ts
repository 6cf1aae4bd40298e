/** Counts large bodies in the message allowance, and pauses requests while it is used up. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { FastifyInstance } from "fastify";
import { isBytes } from "../../base/any-realm.ts";
import { SMALL_MESSAGE_BYTES } from "../message-allowance.ts";
import type { LargeRequest, MessageAllowance } from "../message-allowance.ts";
import { sentBytesOf } from "../sent-bytes.ts";
import { isBodyStreamedToRoute } from "./read-body.ts";
import type { RouteBodyConfig } from "./read-body.ts";

/** A body that is streamed to its route is not counted, because it is never in memory as a whole. */
export function meterBodies(server: FastifyInstance, allowance: MessageAllowance): void {
  server.addHook("onRequest", (request, reply, done) => {
    const { "content-length": length = 0, "transfer-encoding": coding } = request.headers;
    if (coding === undefined && Number(length) <= SMALL_MESSAGE_BYTES) return done();
    const { isUrgent } = request.routeOptions.config as RouteBodyConfig;
    if (isUrgent === true || isBodyStreamedToRoute(request)) return done();
    // A "data" listener would start the stream before the body's parser listens.
    request.raw.once("resume", () => meter(request.raw, reply.raw, allowance));
    return done();
  });
  server.addHook("onSend", (...[request, reply, payload, done]) => {
    const bytes = typeof payload === "string" || isBytes(payload) ? payload.length : 0;
    if (bytes > SMALL_MESSAGE_BYTES && !request.socket.destroyed)
      countUnread(reply.raw, bytes, allowance);
    done();
  });
}

function countUnread(response: ServerResponse, bytes: number, allowance: MessageAllowance): void {
  const { socket } = response.req;
  const reader = { disconnect: () => socket.destroy(), sentBytes: () => sentBytesOf(socket) };
  const release = (): void => {
    socket.off("close", release);
    allowance.setUnread(reader, 0);
  };
  socket.once("close", release);
  response.once("close", release);
  allowance.setUnread(reader, bytes);
}

function meter(body: IncomingMessage, response: ServerResponse, allowance: MessageAllowance): void {
  const { socket } = body;
  let bytes = 0;
  let large: LargeRequest | undefined;
  const release = (): void => {
    socket.off("close", release);
    if (large?.isWaiting === true) body.resume();
    large?.release();
  };
  const begin = (): LargeRequest => {
    // A pipelined response that never got the socket does not emit "close".
    socket.once("close", release);
    response.once("close", release);
    body.once("end", () => large?.complete());
    return allowance.begin({ resume: () => body.resume(), disconnect: () => socket.destroy() });
  };
  body.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    // After an early response, the rest of the body is discarded.
    if (response.headersSent || socket.destroyed) release();
    else if (bytes > SMALL_MESSAGE_BYTES && !(large ??= begin()).receive(bytes)) body.pause();
  });
}
