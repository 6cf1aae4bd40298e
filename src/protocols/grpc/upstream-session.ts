/**
 * The HTTP/2 session that carries one client's gRPC calls to another server: the leader, the meta
 * shard or this node's own services. It decides when a call is sent again, and which outcome
 * (base/outcome.ts) the client receives if the other server does not reply.
 */
import { connect, constants } from "node:http2";
import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from "node:http2";
import type { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import { toCronosError } from "../../base/errors.ts";
import { raiseReceiveWindows } from "./receive-windows.ts";
import { withWriteBehind } from "./write-behind.ts";

/** The attempt limit for a call whose session closes before the call is sent. */
const ATTEMPTS_MAX = 3;
/**
 * Above its default of 10 MB of unsent data and headers, Node resets the calls in progress. The
 * gRPC library turns that limit off too, and flow control limits each call.
 */
export const http2Options = {
  settings: { maxConcurrentStreams: 100_000 },
  maxSessionMemory: Number.MAX_SAFE_INTEGER,
};

export class UpstreamSession {
  readonly #connect: () => Promise<Duplex>;
  readonly #redials: boolean;
  #session: Promise<ClientHttp2Session> | undefined;

  /** With `redials`, a failure to connect is retried too. */
  constructor(connectTo: () => Promise<Duplex>, { redials = false } = {}) {
    this.#connect = connectTo;
    this.#redials = redials;
  }

  /** Starts a call. If this rejects, nothing was sent: see notRunTrailers(). */
  async request(headers: OutgoingHttpHeaders, isWanted: () => boolean): Promise<ClientHttp2Stream> {
    for (let attempt = 1; ; attempt++) {
      let session: ClientHttp2Session | undefined;
      try {
        session = await (this.#session ??= this.#open());
        return session.request(headers, { endStream: false }).on("error", () => {});
      } catch (error) {
        const mayRetry = session !== undefined || this.#redials;
        if (!mayRetry || attempt === ATTEMPTS_MAX || !isWanted()) throw error;
      }
    }
  }

  close(): void {
    this.#session?.then((session) => session.destroy()).catch(() => {});
  }

  #open(): Promise<ClientHttp2Session> {
    const forget = (): void => void (this.#session === opening && (this.#session = undefined));
    const opening = this.#connect().then((connection) => {
      const session = connect("http://cronosdb", {
        createConnection: () => withWriteBehind(connection),
        ...http2Options,
      });
      raiseReceiveWindows(session);
      return session.on("error", forget).once("close", forget).once("goaway", forget);
    });
    opening.catch(forget);
    return opening;
  }
}

/** Returns the trailers of a call that was never sent, which the client may send again. */
export function notRunTrailers(error: unknown): OutgoingHttpHeaders {
  return unavailableTrailers(toCronosError(error).message, "not run");
}

/** Returns the trailers of a call whose upstream stream has closed without a status. */
export function lostCallTrailers(stream: ClientHttp2Stream, message: string): OutgoingHttpHeaders {
  const isRefused = stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
  return unavailableTrailers(message, isRefused ? "not run" : "unknown");
}

function unavailableTrailers(message: string, outcome: "not run" | "unknown"): OutgoingHttpHeaders {
  return {
    "grpc-status": status.UNAVAILABLE,
    "grpc-message": encodeURI(message),
    "cronos-code": "UNAVAILABLE",
    ...(outcome === "not run" && { "cronos-not-run": "1" }),
  };
}
