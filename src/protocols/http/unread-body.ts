/**
 * Handles responses that are sent before the request body has fully arrived, for example because it
 * is too large or has the wrong type. Closing the connection while the client is still sending
 * would reset it, and the client would never see the error. So the response is sent immediately,
 * and the connection closes after the rest of the body has been discarded, up to a limit.
 *
 * A client that sends Expect: 100-continue gets the 100 only if the body's size is acceptable.
 */
import { Readable } from "node:stream";
import type { IncomingMessage } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import type { Clock } from "../../ports/clock.ts";
import { hasBody, isBodyStreamedToRoute } from "./read-body.ts";

/** The rest of a body is discarded up to this size, and for at most `restMsMax`. */
const restBytesMax = 64 * 1024 * 1024;
const restMsMax = 30_000;

export interface UnreadBodyOptions {
  readonly clock: Clock;
  /** The functions that the server calls at shutdown to stop waiting for clients. */
  readonly endless: Set<() => void>;
}

/** Adds the hooks that handle Expect: 100-continue and discard unread bodies. */
export function drainUnreadBodies(server: FastifyInstance, options: UnreadBodyOptions): void {
  handleExpectContinue(server);
  // oxlint-disable-next-line max-params -- the framework's hook
  server.addHook("onSend", (request, reply, payload: unknown, done) => {
    const { raw, headers } = request;
    const isWhole = typeof payload === "string" || Buffer.isBuffer(payload);
    // If the body is complete, there is nothing to wait for.
    if (!isWhole || raw.complete !== false || !hasBody(headers)) return done();
    reply.header("connection", "close").header("content-length", Buffer.byteLength(payload));
    done(null, untilBodyEnds(payload, raw, options));
  });
}

/**
 * Returns a stream that emits `text` immediately, and ends when the request body has been discarded
 * or a limit is reached.
 */
function untilBodyEnds(
  text: string | Buffer,
  body: IncomingMessage,
  { clock, endless }: UnreadBodyOptions,
): Readable {
  const answer = new Readable({ read() {} });
  // Push the text before registering `end`, which a closing server calls immediately.
  answer.push(text);
  let rest = restBytesMax;
  const end = (): void => {
    // Several events call end(); only the first call has an effect.
    if (!endless.delete(end)) return;
    timeout.cancel();
    answer.push(null);
  };
  const timeout = clock.after(restMsMax, end);
  endless.add(end);
  body.on("data", (chunk: Buffer) => {
    rest -= chunk.length;
    if (rest < 0) end();
  });
  for (const event of ["end", "close", "error"]) body.once(event, end);
  return answer;
}

function handleExpectContinue(server: FastifyInstance): void {
  const asking = new WeakSet<IncomingMessage>();
  server.server.on("checkContinue", (request, response) => {
    asking.add(request);
    server.server.emit("request", request, response);
  });
  // oxlint-disable-next-line max-params -- the framework's hook
  server.addHook("preParsing", (request, reply, _payload, done) => {
    if (asking.has(request.raw) && isWithinBodyLimit(request)) reply.raw.writeContinue();
    done();
  });
}

function isWithinBodyLimit(request: FastifyRequest): boolean {
  const { headers, routeOptions } = request;
  if (isBodyStreamedToRoute(request)) return true;
  return Number(headers["content-length"] ?? 0) <= (routeOptions.bodyLimit ?? 0);
}
