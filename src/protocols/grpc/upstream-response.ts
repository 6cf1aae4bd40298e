/**
 * Passes the response of a forwarded gRPC call on to its client. The server's status is passed on
 * only after all of its data, so a call never succeeds with a part of its messages.
 */
import type { EventEmitter } from "node:events";
import { constants } from "node:http2";
import type { ClientHttp2Stream, IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";
import { lostCallTrailers } from "./upstream-session.ts";

export interface ResponseReceiver {
  /** Emits "drain" when write() may be called again. */
  readonly client: EventEmitter;
  /** The status message for a call whose server is lost. */
  readonly lostMessage: string;
  /** It is not called for a response that has only headers. */
  begin(headers: IncomingHttpHeaders): void;
  /** Returns false if the client is behind. */
  write(piece: Buffer): boolean;
  /** It is called once, however the call ends. */
  end(trailers: OutgoingHttpHeaders): void;
}

export function passResponse(upstream: ClientHttp2Stream, receiver: ResponseReceiver): void {
  let trailers: IncomingHttpHeaders | undefined;
  upstream.once("response", (headers, flags) => {
    if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) trailers = headers;
    else receiver.begin(headers);
    // Node emits this event late, so a listener that was added earlier could get data before it.
    upstream.on("data", (piece: Buffer) => {
      if (!receiver.write(piece) && trailers === undefined) upstream.pause();
    });
  });
  upstream.once("trailers", (received) => {
    trailers = received;
    // All data is in memory by now. Node would discard the unread part if the connection closed,
    // which a server that is stopping does as soon as it has sent the response.
    upstream.resume();
  });
  receiver.client.on("drain", () => upstream.resume());
  const end = (): void => {
    upstream.off("end", end).off("close", end);
    const status = upstream.readableLength === 0 ? trailers : undefined;
    receiver.end(status ?? lostCallTrailers(upstream, receiver.lostMessage));
  };
  upstream.on("end", end).on("close", end);
}
