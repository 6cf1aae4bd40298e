/**
 * Answers that are given before the request's body has come in whole: it is larger than the path
 * takes, or of a wrong type. Closing the connection while the client still sends would reset it,
 * and the client would report a broken connection instead of the error. So the response is sent at
 * once and whole, and the connection ends when the rest of the body has been read and discarded, up
 * to a limit.
 *
 * A client that sends Expect: 100-continue gets the 100 only if the body is acceptable.
 */
import { Readable } from "node:stream";
import type { IncomingMessage } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import type { Clock } from "../../ports/clock.ts";
import { hasBody, isStreamed } from "./read-body.ts";

/** Of the rest of a body: more is not read, nor for longer. */
const restBytesMax = 64 * 1024 * 1024;
const restMsMax = 30_000;

export interface UnreadBodyOptions {
  readonly clock: Clock;
  /** Called when the server closes: what waits for clients then ends. */
  readonly endless: Set<() => void>;
}

/** Installs this behaviour in the server. */
export function answerBeforeBody(server: FastifyInstance, options: UnreadBodyOptions): void {
  askFirst(server);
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

/** The text at once; its end when the rest of the body is read, or read long enough. */
function untilBodyEnds(
  text: string | Buffer,
  body: IncomingMessage,
  { clock, endless }: UnreadBodyOptions,
): Readable {
  const answer = new Readable({ read() {} });
  // First: a server that is closing ends it at once.
  answer.push(text);
  let rest = restBytesMax;
  const end = (): void => {
    // Whatever comes first ends it, once.
    if (!endless.delete(end)) return;
    patience.cancel();
    answer.push(null);
  };
  const patience = clock.after(restMsMax, end);
  endless.add(end);
  body.on("data", (chunk: Buffer) => {
    rest -= chunk.length;
    if (rest < 0) end();
  });
  for (const event of ["end", "close", "error"]) body.once(event, end);
  return answer;
}

function askFirst(server: FastifyInstance): void {
  const asking = new WeakSet<IncomingMessage>();
  server.server.on("checkContinue", (request, response) => {
    asking.add(request);
    server.server.emit("request", request, response);
  });
  // oxlint-disable-next-line max-params -- the framework's hook
  server.addHook("preParsing", (request, reply, _payload, done) => {
    if (asking.has(request.raw) && mayCome(request)) reply.raw.writeContinue();
    done();
  });
}

function mayCome(request: FastifyRequest): boolean {
  const { headers, routeOptions } = request;
  if (isStreamed(request)) return true;
  return Number(headers["content-length"] ?? 0) <= (routeOptions.bodyLimit ?? 0);
}
