/**
 * Node announces a stream after it has parsed everything that arrived with its headers, so the
 * client may have reset it already. Responding then throws, which the gRPC library does not expect.
 */
import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from "node:http2";

/** Node throws if headers or trailers are sent on a stream that is not open. */
export function isStreamOpen(stream: ServerHttp2Stream): boolean {
  return !stream.destroyed && !stream.closed;
}

/** Hides such streams from the listeners that the server has now. */
export function ignoreClosedStreams(server: Http2Server): void {
  const listeners = server.listeners("stream");
  server.removeAllListeners("stream");
  server.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (!isStreamOpen(stream)) stream.on("error", () => {}).destroy();
    else for (const listener of listeners) listener.call(server, stream, headers);
  });
}
