/** Ends the wait of a long poll when its client disconnects or the server closes. */
import type { FastifyReply } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { markAsWaiting } from "./open-request.ts";

/** `onClosing` holds the functions that the server calls when it begins to close. */
export function longPollSignal(
  reply: FastifyReply,
  onClosing: Set<() => void>,
  closeReason = (): string => "The server is stopping",
): AbortSignal {
  markAsWaiting(reply.request);
  const controller = new AbortController();
  const { socket } = reply.request;
  const abort = (): void => {
    onClosing.delete(abort);
    socket.off("close", abort);
    // The error always says why the server closes: if the cause is a disconnect, nobody reads it.
    controller.abort(new CronosError("UNAVAILABLE", `${closeReason()}: repeat the request`));
  };
  reply.raw.once("close", abort);
  // Listen on the socket too, because a pipelined response that is still queued gets no "close"
  // event.
  socket.once("close", abort);
  onClosing.add(abort);
  if (socket.destroyed) abort();
  return controller.signal;
}
