/**
 * Connects shards that run in the same process. Bytes arrive in the next tick of the event loop.
 */
import type { Clock } from "./clock.ts";
import type { Channel, ChannelReader, NetworkListener, Network } from "./network.ts";

export class InProcessNetwork implements Network {
  readonly #clock: Clock;
  readonly #listeners = new Map<string, (channel: Channel) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener> {
    this.#listeners.set(address, accept);
    return { close: () => void this.#listeners.delete(address) };
  }

  async connect(address: string): Promise<Channel> {
    const accept = this.#listeners.get(address);
    if (accept === undefined) throw new Error(`Nobody listens at ${address}`);
    const there = new Pipe(this.#clock);
    const back = new Pipe(this.#clock);
    accept(channelOf(there, back));
    return channelOf(back, there);
  }
}

function channelOf(incoming: Pipe, outgoing: Pipe): Channel {
  return {
    get waitingBytes() {
      return outgoing.waitingBytes;
    },
    read: (reader) => incoming.read(reader),
    write: (bytes) => outgoing.write(bytes),
    close: () => [incoming, outgoing].forEach((pipe) => pipe.close()),
  };
}

/** One direction of a channel. */
class Pipe {
  waitingBytes = 0;
  readonly #clock: Clock;
  readonly #early: Buffer[] = [];
  #reader: ChannelReader | undefined;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  read(reader: ChannelReader): void {
    this.#reader = reader;
    for (const bytes of this.#early.splice(0)) this.#deliver(reader, bytes);
    if (this.#isClosed) this.#clock.soon(() => reader.closed());
  }

  write(bytes: Buffer): void {
    if (this.#isClosed) return;
    this.waitingBytes += bytes.length;
    if (this.#reader === undefined) this.#early.push(bytes);
    else this.#deliver(this.#reader, bytes);
  }

  close(): void {
    const reader = this.#isClosed ? undefined : this.#reader;
    this.#isClosed = true;
    if (reader !== undefined) this.#clock.soon(() => reader.closed());
  }

  #deliver(reader: ChannelReader, bytes: Buffer): void {
    this.#clock.soon(() => {
      this.waitingBytes -= bytes.length;
      if (!this.#isClosed) reader.data(bytes);
    });
  }
}
