/**
 * Connects a MessageMeter to the HTTP/2 stream of a gRPC call. While that stream is paused, the
 * other streams of the connection continue.
 *
 * The library reports only whole messages, so this reads two private fields of its call. A test
 * fails if a new version renames them.
 */
import type { ServerHttp2Stream } from "node:http2";
import type { MessageAllowance } from "../../message-allowance.ts";
import { MessageMeter } from "./message-meter.ts";
import type { MeteredStream } from "./message-meter.ts";

interface LibraryCall {
  readonly stream: ServerHttp2Stream;
  readonly decoder: { readonly readMessageSize: number; readonly readMessageRemaining: number };
}

export function meterGrpcCall(call: object, allowance: MessageAllowance): MessageMeter {
  const { stream, decoder } = call as LibraryCall;
  const meter = new MessageMeter(new MeteredHttp2Stream(stream), allowance);
  let arrivedBytes = 0;
  // The library's listener is the first, and it has paused the stream.
  stream.on("data", () => {
    const { readMessageSize: size, readMessageRemaining: remaining } = decoder;
    const bytes = remaining > 0 ? size - remaining : 0;
    if (bytes < arrivedBytes) meter.onComplete();
    arrivedBytes = bytes;
    meter.onPartial(bytes);
  });
  return meter;
}

class MeteredHttp2Stream implements MeteredStream {
  readonly growsWhileWaiting = true;
  readonly #stream: ServerHttp2Stream;

  constructor(stream: ServerHttp2Stream) {
    this.#stream = stream;
  }

  get isDestroyed(): boolean {
    return this.#stream.destroyed;
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** A client that is still sending does not notice a reset stream, so it loses its connection. */
  disconnect(isSending: boolean): void {
    if (isSending) this.#stream.session?.destroy();
    else this.#stream.destroy(new Error("Memory is about to run out"));
  }

  onceClosed(run: () => void): void {
    this.#stream.once("close", run);
  }
}
