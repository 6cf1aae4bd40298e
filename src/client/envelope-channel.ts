/**
 * A gRPC channel whose calls share one stream (exchange.ts). With a server of an older release each
 * call has its own stream.
 */
import { Channel, connectivityState } from "@grpc/grpc-js";
import type { ChannelCredentials, ChannelOptions } from "@grpc/grpc-js";
import type { Clock } from "../ports/clock.ts";
import type { Call } from "./enveloped-call.ts";
import { Exchange } from "./exchange.ts";

/** Streams of much data, which would delay small calls and gain nothing. */
const bulk = /\/(?:Replay|QuerySeries|StreamSeries)$/;

export interface EnvelopeChannelOptions {
  readonly credentials: ChannelCredentials;
  readonly settings: ChannelOptions;
  readonly clock: Clock;
  /** Has the exchanges of the channel until they end. */
  readonly exchanges: Set<Exchange>;
}

export class EnvelopeChannel extends Channel {
  readonly #options: EnvelopeChannelOptions;
  #exchange: Exchange | undefined;
  /** Holds for this connection: the next one may reach an upgraded server. */
  #isUnsupported = false;

  constructor(address: string, options: EnvelopeChannelOptions) {
    super(address, options.credentials, options.settings);
    this.#options = options;
  }

  /** The client sets no deadlines, and its calls have no parents. */
  override createCall(path: string): Call {
    if (this.getConnectivityState(false) !== connectivityState.READY) {
      this.#isUnsupported = false;
      // The server has asked to make no more calls over the connection of this exchange.
      if (this.#exchange?.isAccepted === true) this.#exchange.retire();
    }
    if (this.#isUnsupported || bulk.test(path)) return this.#plainCall(path);
    if (this.#exchange?.isOpen !== true) {
      const { clock, exchanges } = this.#options;
      this.#exchange = new Exchange({
        clock,
        onEnded: (ended) => exchanges.delete(ended),
        plainCall: (each) => this.#plainCall(each),
        onUnsupported: () => (this.#isUnsupported = true),
      });
      exchanges.add(this.#exchange);
    }
    return this.#exchange.createCall(path);
  }

  /** A call with an HTTP/2 stream of its own. */
  #plainCall(path: string): Call {
    return super.createCall(path, Infinity, undefined, null, undefined);
  }

  override close(): void {
    this.#exchange?.retire();
    super.close();
  }
}
