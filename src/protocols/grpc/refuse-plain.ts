/** Rejects every call of a plain gRPC client on a port that accepts only TLS. */
import { createServer } from "node:http2";
import type { Socket } from "node:net";
import { status } from "@grpc/grpc-js";
import { ignoreClosedStreams } from "./closed-streams.ts";

/** Timeout for idle clients. */
const idleMsMax = 5_000;
const text = "This port accepts TLS only (--tls-only): connect with TLS";

/** Returns the handler for plaintext connections. */
export function createPlaintextRejecter(): (socket: Socket) => void {
  const server = createServer();
  server.on("session", (session) => {
    session.setTimeout(idleMsMax, () => session.destroy());
    session.on("error", () => {});
  });
  server.on("stream", (stream) => {
    stream.on("error", () => {});
    const answer = {
      ":status": 200,
      "content-type": "application/grpc",
      // Use FAILED_PRECONDITION, because UNAVAILABLE would make clients retry forever.
      "grpc-status": status.FAILED_PRECONDITION,
      "grpc-message": text,
      "cronos-code": "INVALID_ARGUMENT",
    };
    stream.respond(answer, { endStream: true });
  });
  ignoreClosedStreams(server);
  return (socket) => void server.emit("connection", socket);
}
