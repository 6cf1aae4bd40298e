/**
 * The connection to one address: a plain socket if the server accepts one, and otherwise gRPC. It
 * reports the connectivity states of a gRPC channel for both.
 *
 *   no connection ──▶ socket connecting ──(accepted)──▶ socket ──(closed)──▶ no connection
 *                            └──(any other outcome)──▶ gRPC ──(failed or lost)──▶ no connection
 *
 * gRPC takes over after every failure of a socket, so errors and the delays between attempts are
 * those of gRPC. If gRPC fails too, the server was just unreachable, and a socket is tried again.
 */
import { Channel, connectivityState, status } from "@grpc/grpc-js";
import type { ChannelCredentials, ChannelOptions } from "@grpc/grpc-js";
import type { Timer } from "../ports/clock.ts";
import { exchangeRpcPath } from "../protocols/grpc/envelopes/envelope.ts";
import { abandonedConnectMessage } from "./connection-failure.ts";
import { DeferredOuterCall } from "./deferred-outer-call.ts";
import { ExchangeSocket } from "./exchange-socket.ts";
import type { ExchangeSocketOptions } from "./exchange-socket.ts";
import type { GrpcCallStream, OuterCall } from "./multiplexed-call.ts";
import { WriteBehindCredentials } from "./write-behind-credentials.ts";

const { IDLE, CONNECTING, READY, TRANSIENT_FAILURE, SHUTDOWN } = connectivityState;

/** If a socket has no answer after this time, gRPC connects too, and the first to finish is used. */
export const SOCKET_HEAD_START_MS = 250;

export interface ServerLinkOptions extends ExchangeSocketOptions {
  readonly credentials: ChannelCredentials;
  readonly settings: ChannelOptions;
  /** The addresses at which gRPC worked and a socket did not. A client's links share the set. */
  readonly grpcOnly: Set<string>;
}

/** The public members, which local-link.ts also implements. */
export type Link = Pick<ServerLink, keyof ServerLink>;

export class ServerLink {
  /** The address as gRPC has resolved it. */
  readonly target: string;
  readonly #address: string;
  readonly #options: ServerLinkOptions;
  /** False for addresses with a scheme and behind an HTTP proxy, which only gRPC can reach. */
  readonly #isPlainAddress: boolean;
  readonly #credentials: WriteBehindCredentials;
  #grpc: Channel;
  /** Whether closing the gRPC channel could cancel a call that waits for its connection. */
  #hasGrpcCalls = false;
  /** The socket that is connecting or open. */
  #socket: ExchangeSocket | undefined;
  #headStart: Timer | undefined;
  #isRacing = false;
  #hasSocketFailed = false;
  #isClosed = false;
  /** The functions to call at the next change of the socket. */
  readonly #waiting = new Set<() => void>();

  constructor(address: string, options: ServerLinkOptions) {
    this.#address = address;
    this.#options = options;
    this.#credentials = new WriteBehindCredentials(options.credentials);
    this.#grpc = this.#openGrpc();
    this.target = this.#grpc.getTarget();
    const port = Number(address.slice(address.lastIndexOf(":") + 1));
    this.#isPlainAddress = this.target === `dns:${address}` && port <= 0xffff;
  }

  get grpc(): Channel {
    return this.#grpc;
  }

  /** The socket, if it is open. */
  get socket(): ExchangeSocket | undefined {
    return this.#socket?.state === "open" ? this.#socket : undefined;
  }

  /** Whether the next exchange uses a socket, or at least tries one. */
  get prefersSocket(): boolean {
    if (this.#socket !== undefined) return true;
    if (!this.#isPlainAddress || this.#hasSocketFailed || this.#isClosed) return false;
    const isFailing = this.#grpc.getConnectivityState(false) === TRANSIENT_FAILURE;
    return !isFailing && !this.#options.grpcOnly.has(this.#address);
  }

  state(shouldConnect: boolean): connectivityState {
    if (shouldConnect) this.#connectSocket();
    if (this.#socket === undefined) return this.#grpc.getConnectivityState(shouldConnect);
    return this.#socket.state === "open" ? READY : CONNECTING;
  }

  /** Like Channel.watchConnectivityState(), but the state may also be unchanged at the callback. */
  watch(state: connectivityState, deadline: number, callback: (late?: Error) => void): void {
    if (this.#socket === undefined) {
      this.#grpc.watchConnectivityState(state, deadline, callback);
      return;
    }
    const { clock } = this.#options;
    const finish = (late?: Error): void => {
      this.#waiting.delete(finish);
      timeout.cancel();
      callback(late);
    };
    const timeout = clock.after(deadline - clock.now(), () => {
      finish(new Error("Deadline passed without connectivity state change"));
    });
    this.#waiting.add(finish);
  }

  /** Creates an ordinary gRPC call, with its own HTTP/2 stream. Throws after close(). */
  plainCall(path: string): GrpcCallStream {
    this.#hasGrpcCalls ||= this.#grpc.getConnectivityState(false) !== TRANSIENT_FAILURE;
    const call = this.#grpc.createCall(path, Infinity, undefined, null, undefined);
    return this.#credentials.track(call);
  }

  /** Returns the carrier of a new exchange. The previous exchange must have retired. */
  openOuterCall(): OuterCall {
    this.#connectSocket();
    const carrier = (): OuterCall => this.socket ?? this.plainCall(exchangeRpcPath);
    if (this.#socket?.state !== "connecting") return carrier();
    const deferred = new DeferredOuterCall(this.target);
    this.#waiting.add(() => {
      if (this.#isClosed) deferred.cancelWithStatus(status.UNAVAILABLE, abandonedConnectMessage);
      else deferred.continueOn(carrier);
    });
    return deferred;
  }

  /** Calls in progress continue, and those that wait for a connection fail as unsent. */
  close(): void {
    this.#isClosed = true;
    this.#grpc.close();
    this.#dropSocket();
    this.#notify();
  }

  #connectSocket(): void {
    if (this.#socket !== undefined || !this.prefersSocket) return;
    this.#disconnectUnusedGrpc();
    const socket = new ExchangeSocket(this.#address, this.#options, () => {
      if (this.#socket === socket) this.#onSocketChange(socket);
    });
    this.#socket = socket;
    this.#headStart = this.#options.clock.after(SOCKET_HEAD_START_MS, () => {
      this.#isRacing = true;
      this.#connectGrpc();
    });
  }

  #onSocketChange(socket: ExchangeSocket): void {
    const wasConnecting = this.#headStart !== undefined;
    if (socket.state === "open") {
      this.#endRace();
      this.#disconnectUnusedGrpc();
    } else if (wasConnecting) this.#fallBack();
    else this.#socket = undefined;
    this.#notify();
  }

  #fallBack(): void {
    this.#dropSocket();
    this.#hasSocketFailed = true;
    this.#connectGrpc();
  }

  #connectGrpc(): void {
    const state = this.#grpc.getConnectivityState(true);
    if (state !== IDLE) this.#onGrpcState(state);
  }

  #dropSocket(): void {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#endRace();
    if (socket?.isTaken === false) socket.cancelWithStatus(status.CANCELLED, "Not needed");
  }

  #endRace(): void {
    this.#headStart?.cancel();
    this.#headStart = undefined;
    this.#isRacing = false;
  }

  #notify(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const run of waiting) run();
  }

  #onGrpcState(state: connectivityState): void {
    const { grpcOnly } = this.#options;
    if (state === CONNECTING) return;
    if (this.#isRacing && state !== IDLE) {
      this.#fallBack();
      this.#notify();
    } else if (state === READY) {
      if (this.#hasSocketFailed) grpcOnly.add(this.#address);
    } else {
      // The next server at this address may be another version, or have another role.
      this.#hasSocketFailed = false;
      grpcOnly.delete(this.#address);
      if (state === TRANSIENT_FAILURE) this.#hasGrpcCalls = false;
    }
  }

  /** A gRPC channel keeps reconnecting after a failure, and can only be stopped by closing it. */
  #disconnectUnusedGrpc(): void {
    if (this.#hasGrpcCalls || this.#grpc.getConnectivityState(false) === IDLE) return;
    this.#grpc.close();
    this.#grpc = this.#openGrpc();
  }

  #openGrpc(): Channel {
    const channel = new Channel(this.#address, this.#credentials, this.#options.settings);
    const onChange = (): void => {
      const state = channel.getConnectivityState(false);
      if (state === SHUTDOWN) return;
      channel.watchConnectivityState(state, Infinity, onChange);
      this.#onGrpcState(state);
    };
    channel.watchConnectivityState(IDLE, Infinity, onChange);
    return channel;
  }
}
