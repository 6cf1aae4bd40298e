/**
 * Cancels forwarded calls by asking the server to reset their streams.
 *
 * Node ends a session whose client resets more than 1,000 streams at once, or 33 a second, and
 * Node 20 has no option for that. An exchange may cancel its calls much faster, for example by
 * leaving loops over query results. Resets that the server sends have no such limit.
 */
import { constants } from "node:http2";
import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from "node:http2";

const cancelPath = "/cronos_db.Forwarding/Cancel";
const streamHeader = "cronos-cancelled-stream";

export function cancelUpstream(stream: ClientHttp2Stream): void {
  // A response that completes before the cancel arrives is not reset. Node keeps it until it is read.
  stream.unpipe().removeAllListeners("data").resume();
  const reset = (): void => stream.close(constants.NGHTTP2_CANCEL);
  const session = stream.session as ClientHttp2Session | undefined;
  const canRequest = session !== undefined && !session.closed && !session.destroyed;
  if (stream.closed || stream.id === undefined || !canRequest) return reset();
  const headers = { ":method": "POST", ":path": cancelPath, "content-type": "application/grpc" };
  const request = session.request({ ...headers, [streamHeader]: stream.id }, { endStream: true });
  request.on("error", () => {}).resume();
  // A server of an earlier release only refuses the request. Otherwise the stream is closed by now.
  return void request.once("close", reset);
}

export function isCancelRequest(headers: IncomingHttpHeaders): boolean {
  return headers[":path"] === cancelPath;
}

/** Takes a new session of a server. The server must answer cancel requests, with any status. */
export function serveCancelRequests(session: ServerHttp2Session): void {
  const streams = new Map<number | undefined, ServerHttp2Stream>();
  session.prependListener("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (isCancelRequest(headers)) {
      streams.get(Number(headers[streamHeader]))?.close(constants.NGHTTP2_CANCEL);
      return;
    }
    const { id } = stream;
    streams.set(id, stream);
    stream.once("close", () => streams.delete(id));
  });
}
