/**
 * A gRPC channel that multiplexes its calls over one stream, called an exchange
 * (client-call-multiplexer.ts). If the server's version is too old for that, each call gets its own
 * stream.
 */
import { Channel, connectivityState, Metadata, status } from "@grpc/grpc-js";
import type { ChannelCredentials, ChannelOptions, Client } from "@grpc/grpc-js";
import type { Clock } from "../ports/clock.ts";
import { exchangeRpcPath } from "../protocols/grpc/envelopes/envelope.ts";
import { servingProcessTokenHeader } from "../protocols/grpc/messages/direct-calls.ts";
import type { GrpcCallStream } from "./multiplexed-call.ts";
import { ClientCallMultiplexer } from "./client-call-multiplexer.ts";

/** Bulk rpcs get their own streams: sharing would delay small calls and gain nothing. */
const bulkRpcPattern = /\/(?:Replay|QuerySeries|StreamSeries)$/;

export interface MultiplexingChannelOptions {
  readonly credentials: ChannelCredentials;
  readonly settings: ChannelOptions;
  readonly clock: Clock;
  /** The set in which the channel registers each exchange until the exchange ends. */
  readonly exchanges: Set<ClientCallMultiplexer>;
}

export class MultiplexingChannel extends Channel {
  /** The token that identifies which process of a sharded server this channel last connected to. */
  token: string | undefined;
  readonly #options: MultiplexingChannelOptions;
  #exchange: ClientCallMultiplexer | undefined;
  /**
   * Whether the server cannot multiplex calls. Reset on reconnecting, as it may have been upgraded.
   */
  #isUnsupported = false;

  constructor(address: string, options: MultiplexingChannelOptions) {
    super(address, options.credentials, options.settings);
    this.#options = options;
  }

  get isReady(): boolean {
    return this.getConnectivityState(false) === connectivityState.READY;
  }

  /** Whether the channel has calls in progress, or had some very recently. */
  get isInUse(): boolean {
    return this.#exchange !== undefined && this.#options.exchanges.has(this.#exchange);
  }

  /** Connects and sets `token`, without sending a password. Resolves even if connecting fails. */
  identify(signal: AbortSignal): Promise<void> {
    const call = this.#plainCall(exchangeRpcPath);
    const end = (): void => call.cancelWithStatus(status.CANCELLED, "Cancelled on client");
    signal.addEventListener("abort", end);
    return new Promise((resolve) => {
      call.start(new Metadata(), {
        onReceiveMetadata: (headers) => {
          this.#accepted(headers);
          end();
        },
        onReceiveMessage: () => {},
        onReceiveStatus: () => resolve(),
      });
      call.startRead();
    });
  }

  /** Fails the calls of the current exchange as if the connection had been lost. */
  abort(): void {
    this.#exchange?.cancel(status.UNAVAILABLE);
  }

  /**
   * Ignores the other parameters of Channel.createCall(): the client uses no deadlines or parent
   * calls.
   */
  override createCall(path: string): GrpcCallStream {
    if (!this.isReady) {
      this.#isUnsupported = false;
      // Stop adding calls to the current exchange: the server wants no new calls on its connection.
      // That includes an exchange that still waits for a leader, but not one that is still unsent.
      if (this.#exchange?.outer.getPeer() !== this.getTarget()) this.#exchange?.retire();
    }
    if (this.#isUnsupported || bulkRpcPattern.test(path)) return this.#plainCall(path);
    if (this.#exchange?.isOpen !== true) {
      const { clock, exchanges } = this.#options;
      this.#exchange = new ClientCallMultiplexer({
        clock,
        onAccepted: (headers) => this.#accepted(headers),
        onEnded: (ended) => exchanges.delete(ended),
        plainCall: (each) => this.#plainCall(each),
        onUnsupported: () => (this.#isUnsupported = true),
      });
      exchanges.add(this.#exchange);
    }
    return this.#exchange.createCall(path);
  }

  #accepted(headers: Metadata): void {
    this.token = headers.get(servingProcessTokenHeader)[0]?.toString();
  }

  /** Creates an ordinary gRPC call, with its own HTTP/2 stream. */
  #plainCall(path: string): GrpcCallStream {
    return super.createCall(path, Infinity, undefined, null, undefined);
  }

  override close(): void {
    this.#exchange?.retire();
    super.close();
  }
}

export function multiplexingChannelOf(client: Client): MultiplexingChannel {
  return client.getChannel() as MultiplexingChannel;
}
