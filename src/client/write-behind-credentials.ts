/**
 * Wraps the connections of a gRPC channel, so that large requests and large responses cannot block
 * each other (protocols/grpc/write-behind.ts). Credentials are the library's only hook for that.
 *
 * The library lets the process exit while a connection has no calls, but Node does not pass that
 * on through a wrapper. So this class counts the calls too.
 */
import type { Socket } from "node:net";
import { ChannelCredentials } from "@grpc/grpc-js";
import { withWriteBehind } from "../protocols/grpc/write-behind.ts";
import type { GrpcCallStream } from "./multiplexed-call.ts";

type CreateConnector = ChannelCredentials["_createSecureConnector"];

export class WriteBehindCredentials extends ChannelCredentials {
  readonly #credentials: ChannelCredentials;
  readonly #sockets = new Set<Socket>();
  #callCount = 0;

  constructor(credentials: ChannelCredentials) {
    super();
    this.#credentials = credentials;
  }

  /** Makes a call that has not started keep the process alive from its start to its status. */
  track(call: GrpcCallStream): GrpcCallStream {
    const start = call.start.bind(call);
    call.start = (metadata, listener) => {
      this.#countCalls(1);
      start(metadata, {
        onReceiveMetadata: (headers) => listener.onReceiveMetadata(headers),
        onReceiveMessage: (message: unknown) => listener.onReceiveMessage(message),
        onReceiveStatus: (status) => {
          this.#countCalls(-1);
          listener.onReceiveStatus(status);
        },
      });
    };
    return call;
  }

  _isSecure(): boolean {
    return this.#credentials._isSecure();
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(...args: Parameters<CreateConnector>): ReturnType<CreateConnector> {
    const connector = this.#credentials._createSecureConnector(...args);
    return {
      connect: async (plain) => {
        const { socket, secure } = await connector.connect(plain);
        return { socket: this.#wrap(socket), secure };
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }

  #wrap(socket: Socket): Socket {
    this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    if (this.#callCount === 0) socket.unref();
    // The library passes it to HTTP/2, which accepts any stream.
    return withWriteBehind(socket) as Socket;
  }

  #countCalls(change: number): void {
    this.#callCount += change;
    for (const socket of this.#sockets) {
      // Node would add a listener for the next connection.
      if (socket.destroyed) continue;
      if (this.#callCount === 0) socket.unref();
      else socket.ref();
    }
  }
}
