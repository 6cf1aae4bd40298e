/**
 * Relays gRPC calls from the process of any other shard to the meta shard, message by message and
 * without decoding them. messages/direct-calls.ts decides which calls are served locally instead.
 *
 * A call with one request is relayed when that is complete, and keeps its order among such calls of
 * its connection (envelopes/ordered-requests.ts).
 *
 * forward-calls.ts proxies whole HTTP/2 streams instead, so it parses local calls twice.
 */
import type { ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import { Metadata, status } from "@grpc/grpc-js";
import type {
  Server,
  ServerDuplexStream,
  ServerWritableStream,
  ServiceDefinition,
} from "@grpc/grpc-js";
import type { MetaShardConnector } from "../leader-connector.ts";
import type { ClientSocket } from "../open-port.ts";
import { cancelUpstream } from "./cancel-requests.ts";
import { isRelayedToMetaShard } from "./messages/direct-calls.ts";
import { orderedRequestHeader } from "./envelopes/ordered-requests.ts";
import { failCall } from "./services/long-lived-call-registry.ts";
import type { LongLivedCallRegistry, StreamingCall } from "./services/long-lived-call-registry.ts";
import { passResponse } from "./upstream-response.ts";
import { notRunTrailers, UpstreamSession } from "./upstream-session.ts";

/** The size of a gRPC message header: a compression flag and a 4-byte length. */
const HEADER_BYTES = 5;
/** Matches hop-by-hop headers, which are not relayed. */
const hopByHopHeaders =
  /^(?::|content-type$|date$|te$|grpc-(?:status|message|timeout|.*encoding)$)/;

type Call = StreamingCall<Buffer, Buffer>;

export class MetaShardCallRelay {
  readonly #route: MetaShardConnector;
  readonly #live: LongLivedCallRegistry;
  /** The client connections by peer address. Each has its own session to the meta shard. */
  readonly #peers = new Map<string, UpstreamSession>();

  constructor(route: MetaShardConnector, live: LongLivedCallRegistry) {
    this.#route = route;
    this.#live = live;
  }

  /** Registers a client connection. This must happen before the connection's first call. */
  connected(socket: ClientSocket): void {
    const name = `${socket.remoteAddress}:${socket.remotePort}`;
    const peer = new UpstreamSession(() => this.#route.connect(socket));
    this.#peers.set(name, peer);
    socket.once("close", () => {
      if (this.#peers.get(name) === peer) this.#peers.delete(name);
      peer.close();
    });
  }

  /** Registers handlers for a service's relayed rpcs, and returns the rpcs to serve locally. */
  addTo(server: Server, service: ServiceDefinition): ServiceDefinition {
    const asIs = (bytes: Buffer): Buffer => bytes;
    for (const { path, requestStream, responseStream } of Object.values(service)) {
      const relay = (call: Call): void => void this.#relay(call, path, responseStream);
      const type = requestStream ? "bidi" : "serverStream";
      if (isRelayedToMetaShard(path)) server.register(path, relay, asIs, asIs, type);
    }
    return Object.fromEntries(
      Object.entries(service).filter(([, { path }]) => !isRelayedToMetaShard(path)),
    );
  }

  async #relay(call: Call, path: string, isEndless: boolean): Promise<void> {
    let request: ClientHttp2Stream;
    try {
      const peer = this.#peers.get(call.getPeer());
      if (peer === undefined) throw new Error("The client has disconnected");
      const own = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
      const order = hasOneRequest(call) && { [orderedRequestHeader]: "1" };
      const headers = { ...call.metadata.toHttp2Headers(), ...own, ...order, te: "trailers" };
      request = await peer.request(headers, () => !call.cancelled);
    } catch (error) {
      return end(call, notRunTrailers(error));
    }
    const cancel = (): void => cancelUpstream(request);
    call.once("cancelled", cancel);
    relayResponses(request, call);
    if (call.cancelled) return cancel();
    const stop = (details: string): void => {
      failCall(call, { code: status.UNAVAILABLE, details });
      cancel();
    };
    if (isEndless) request.once("close", this.#live.add(stop));
    return hasOneRequest(call)
      ? void request.end(framed(call.request))
      : relayRequests(call, request);
  }
}

/** In an exchange, a call with a stream of requests has the field too, without a value. */
function hasOneRequest(call: Call): call is ServerWritableStream<Buffer, Buffer> {
  return "request" in call && call.request !== undefined;
}

function framed(message: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

function relayRequests(call: ServerDuplexStream<Buffer, Buffer>, request: ClientHttp2Stream): void {
  call.on("data", (message: Buffer) => {
    if (request.writable && !request.write(framed(message))) call.pause();
  });
  request.on("drain", () => call.resume());
  call.once("end", () => request.end());
}

function relayResponses(request: ClientHttp2Stream, call: Call): void {
  const take = messageReader((message) => void (call.writableEnded || call.write(message)));
  passResponse(request, {
    client: call,
    lostMessage: "The process of shard 0 is down",
    begin: (headers) => call.sendMetadata(metadataOf(headers)),
    write: (piece) => {
      take(piece);
      return !call.writableNeedDrain;
    },
    end: (trailers) => {
      end(call, trailers);
      // Close the stream to the meta shard explicitly, because the client may not have finished
      // sending.
      request.close();
    },
  });
}

function end(call: Call, trailers: Readonly<Record<string, unknown>>): void {
  if (call.cancelled || call.writableEnded) return;
  const code = Number(trailers["grpc-status"]);
  const metadata = metadataOf(trailers);
  if (code === status.OK) return void call.end(metadata);
  const failure = { code, details: decodeURI(String(trailers["grpc-message"] ?? "")), metadata };
  return failCall(call, failure);
}

function metadataOf(headers: Readonly<Record<string, unknown>>): Metadata {
  const own = Object.entries(headers).filter(([name]) => !hopByHopHeaders.test(name));
  return Metadata.fromHttp2Headers(Object.fromEntries(own) as IncomingHttpHeaders);
}

/** Returns a function that reassembles gRPC messages from arbitrary chunks of a stream. */
function messageReader(onMessage: (message: Buffer) => void): (piece: Buffer) => void {
  let pieces: Buffer[] = [];
  let length = 0;
  let needed = HEADER_BYTES;
  return (piece) => {
    pieces.push(piece);
    if ((length += piece.length) < needed) return;
    let bytes = pieces.length === 1 ? piece : Buffer.concat(pieces);
    for (;;) {
      needed = HEADER_BYTES + (bytes.length < HEADER_BYTES ? 0 : bytes.readUInt32BE(1));
      if (bytes.length < needed) break;
      onMessage(bytes.subarray(HEADER_BYTES, needed));
      bytes = bytes.subarray(needed);
    }
    pieces = bytes.length === 0 ? [] : [bytes];
    length = bytes.length;
  };
}
