/** A simulated connection. Each arrival of bytes is a step, and a cut loses what is in flight. */
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { Channel } from "../../../src/ports/network.ts";
import type { RelayedConnection } from "../../../src/protocols/open-port.ts";
import type { Step, Stepper } from "./stepper.ts";

export type Party = number | "client";

export class Wire {
  readonly from: Party;
  readonly to: number;
  readonly near: WireEnd;
  readonly far: WireEnd;

  constructor(stepper: Stepper, parties: { from: Party; to: number; port: number }) {
    const { from, to, port } = parties;
    this.from = from;
    this.to = to;
    const cut = from === "client" ? undefined : (): void => this.cut();
    const hopTo = (shard: number) => (run: Step["run"]) => {
      stepper.add({ kind: "hop", shard, cut, run });
    };
    this.near = new WireEnd(port, hopTo(to), () => this.far);
    this.far = new WireEnd(port, hopTo(from === "client" ? to : from), () => this.near);
  }

  touches(shard: number): boolean {
    return this.from === shard || this.to === shard;
  }

  cut(): void {
    this.near.destroy();
    this.far.destroy();
  }
}

/** One end, with the members of a socket that the protocols use. */
export class WireEnd extends Duplex implements RelayedConnection {
  readonly remoteAddress = "127.0.0.1";
  readonly localAddress = "127.0.0.1";
  readonly remotePort: number;
  readonly localPort = 1;
  readonly #hop: (arrive: () => void) => void;
  readonly #other: () => WireEnd;
  readonly #inFlight: (Buffer | "end")[] = [];

  constructor(port: number, hop: (arrive: () => void) => void, other: () => WireEnd) {
    super({ allowHalfOpen: false });
    this.remotePort = port;
    this.#hop = hop;
    this.#other = other;
    this.on("error", () => {});
  }

  /** This end as a link between two shards. */
  asChannel(): Channel {
    return {
      waitingBytes: 0,
      read: (reader) => {
        this.on("data", (bytes: Buffer) => reader.data(bytes));
        this.once("close", () => reader.closed());
      },
      write: (bytes) => void this.write(bytes),
      close: () => void this.destroy(),
    };
  }

  setKeepAlive(): void {}

  readonly setTimeout = (): void => {};

  ref(): void {}

  unref(): void {}

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {}

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    this.#send(Buffer.from(bytes));
    done();
  }

  override _final(done: () => void): void {
    this.#send("end");
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#send("end");
    done(error);
  }

  #send(item: Buffer | "end"): void {
    if (this.#other().destroyed) return;
    if (this.#inFlight.push(item) === 1) this.#hop(() => this.#arrive());
  }

  #arrive(): void {
    const other = this.#other();
    for (const item of this.#inFlight.splice(0)) {
      if (!other.destroyed) other.push(item === "end" ? null : item);
    }
  }
}

// Node's HTTP/2 wraps a stream in a socket that has no address, but a front finds the connection of
// a gRPC call by its address.
const peerOfSocket = Reflect.get(Socket.prototype, "_getpeername") as () => object;
Reflect.set(Socket.prototype, "_getpeername", function (this: { readonly stream?: unknown }) {
  if (!(this.stream instanceof WireEnd)) return peerOfSocket.call(this);
  return { address: this.stream.remoteAddress, port: this.stream.remotePort };
});
