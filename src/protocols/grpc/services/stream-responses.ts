/** Sends a stream of responses no faster than the client reads them. */
import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import type { ServerWritableStream } from "@grpc/grpc-js";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import { failCall } from "./long-lived-call-registry.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";

/** Sends the messages that `make` returns until the client or the server ends the call. */
export function streamResponses<Request>(
  call: ServerWritableStream<Request, object>,
  live: LongLivedCallRegistry,
  make: (stop: AbortSignal) => AsyncIterable<object>,
): void {
  serveStream(call, live, async (stop) => {
    for await (const part of make(stop)) {
      if (stop.aborted) return;
      if (!call.write(part)) await once(call, "drain", { signal: stop });
    }
  });
}

/** Runs `write`, which writes the responses itself, and then ends the call or reports the error. */
export function serveStream<Request>(
  call: ServerWritableStream<Request, object>,
  live: LongLivedCallRegistry,
  write: (stop: AbortSignal) => Promise<void>,
): void {
  const stop = new AbortController();
  const forget = live.add((details) => {
    stop.abort();
    failCall(call, { code: status.UNAVAILABLE, details });
  });
  call.once("cancelled", () => stop.abort());
  void send(call, write, stop.signal).finally(forget);
}

async function send<Request>(
  call: ServerWritableStream<Request, object>,
  write: (stop: AbortSignal) => Promise<void>,
  stop: AbortSignal,
): Promise<void> {
  try {
    await write(stop);
    if (!stop.aborted) call.end();
  } catch (thrown) {
    if (!stop.aborted) failCall(call, toGrpcStatus(thrown));
  }
}
