/**
 * A gRPC channel that multiplexes its calls over one exchange (client-call-multiplexer.ts), on a
 * plain socket or a gRPC stream (server-link.ts). If the server's version is too old for that, each
 * call gets its own stream.
 */
import { connectivityState, status } from "@grpc/grpc-js";
import type { ChannelInterface, Client } from "@grpc/grpc-js";
import { servingProcessTokenHeader } from "../protocols/grpc/messages/direct-calls.ts";
import type { GrpcCallStream } from "./multiplexed-call.ts";
import { ClientCallMultiplexer } from "./client-call-multiplexer.ts";
import { ServerLink } from "./server-link.ts";
import { LocalLink } from "./local-link.ts";
import type { Dial } from "./local-link.ts";
import type { Link, ServerLinkOptions } from "./server-link.ts";

/** With gRPC, bulk rpcs get their own streams: sharing would delay small calls and gain nothing. */
const bulkRpcPattern = /\/(?:Replay|QuerySeries|QueryPromql|StreamSeries)$/;

export interface MultiplexingChannelOptions extends ServerLinkOptions {
  /** The set in which the channel registers each exchange until the exchange ends. */
  readonly exchanges: Set<ClientCallMultiplexer>;
  readonly dial?: Dial | undefined;
}

export class MultiplexingChannel implements ChannelInterface {
  /** The token that identifies which process of a sharded server this channel last connected to. */
  token: string | undefined;
  readonly #options: MultiplexingChannelOptions;
  readonly #link: Link;
  #exchange: ClientCallMultiplexer | undefined;
  /**
   * Whether the server cannot multiplex calls. Reset on reconnecting, as it may have been upgraded.
   */
  #isUnsupported = false;

  constructor(address: string, options: MultiplexingChannelOptions) {
    this.#options = options;
    const { dial } = options;
    this.#link = dial ? new LocalLink(address, dial, options) : new ServerLink(address, options);
  }

  get isReady(): boolean {
    return this.getConnectivityState(false) === connectivityState.READY;
  }

  /** Whether a process of a sharded server has accepted the socket. Unlike `token`, it needs no call. */
  get isGreetedByShard(): boolean {
    return this.#link.socket?.headers.get(servingProcessTokenHeader)[0] !== undefined;
  }

  /** Whether the channel has calls in progress, or had some very recently. */
  get isInUse(): boolean {
    return this.#exchange?.isIdle === false && this.#options.exchanges.has(this.#exchange);
  }

  /** Connects and sets `token`, without sending a password. Resolves even if connecting fails. */
  async identify(signal: AbortSignal): Promise<void> {
    const abort = (): void => this.#exchange?.cancel();
    signal.addEventListener("abort", abort);
    await new Promise<void>((resolve) => this.#openExchange(resolve));
    signal.removeEventListener("abort", abort);
    this.#exchange?.becomeIdle();
  }

  /** Fails the calls of the current exchange as if the connection had been lost. */
  abort(): void {
    this.#exchange?.cancel(status.UNAVAILABLE);
  }

  /**
   * Ignores the other parameters of Channel.createCall(): the client uses no deadlines or parent
   * calls.
   */
  createCall(path: string): GrpcCallStream {
    const link = this.#link;
    if (!this.isReady) {
      this.#isUnsupported = false;
      // Stop adding calls to the current exchange: the server wants no new calls on its connection.
      // That includes an exchange that still waits for a leader, but not one that is still unsent.
      if (this.#exchange?.outer.getPeer() !== link.target) this.#exchange?.retire();
    }
    const isBulk = !link.prefersSocket && bulkRpcPattern.test(path);
    if (this.#isUnsupported || isBulk) return link.plainCall(path);
    const exchange = this.#exchange?.isOpen === true ? this.#exchange : this.#openExchange();
    return exchange.createCall(path);
  }

  getTarget(): string {
    return this.#link.target;
  }

  getConnectivityState(shouldConnect: boolean): connectivityState {
    return this.#link.state(shouldConnect);
  }

  watchConnectivityState(
    state: connectivityState,
    deadline: Date | number,
    callback: (late?: Error) => void,
  ): void {
    this.#link.watch(state, Number(deadline), callback);
  }

  getChannelzRef(): ReturnType<ChannelInterface["getChannelzRef"]> {
    return this.#link.grpc.getChannelzRef();
  }

  close(): void {
    this.#exchange?.retire();
    this.#link.close();
  }

  /** `onAnswer` is called when the server accepts the exchange, and when the exchange ends. */
  #openExchange(onAnswer?: () => void): ClientCallMultiplexer {
    const { clock, exchanges, dial } = this.#options;
    const exchange = new ClientCallMultiplexer(this.#link.openOuterCall(), {
      clock,
      target: this.#link.target,
      onAccepted: (headers) => {
        this.token = headers.get(servingProcessTokenHeader)[0]?.toString();
        onAnswer?.();
      },
      onEnded: (ended) => {
        exchanges.delete(ended);
        onAnswer?.();
      },
      // A call that a closing owner has refused waits for the next owner.
      plainCall: (path) => (dial ? this.createCall(path) : this.#link.plainCall(path)),
      onUnsupported: () => (this.#isUnsupported = true),
    });
    exchanges.add(exchange);
    return (this.#exchange = exchange);
  }
}

export function multiplexingChannelOf(client: Client): MultiplexingChannel {
  return client.getChannel() as MultiplexingChannel;
}
