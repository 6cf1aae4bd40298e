/**
 * An in-process network for tests. It delays and fragments writes. When a channel closes, only a
 * random prefix of the bytes in flight arrives.
 */
import type { Clock } from "./clock.ts";
import type { Channel, ChannelReader, NetworkListener, Network } from "./network.ts";
import type { Random } from "./random.ts";

/** One simulated process's view of the network. */
export interface SimulatedHost extends Network {
  /** Closes all of the host's channels, as a network failure would. */
  cut(): void;
  /** Closes the host's channels and listeners, and prevents it from opening new ones. */
  die(): void;
}

interface SimulatedNetworkDependencies {
  readonly clock: Clock;
  readonly random: Random;
  /** The maximum delivery delay. With 0, bytes arrive in the next tick of the event loop. */
  readonly delayMsMax: number;
}

export class SimulatedNetwork {
  readonly #wires: SimulatedNetworkDependencies;
  readonly #listeners = new Map<string, (end: Endpoint) => void>();

  constructor(wires: SimulatedNetworkDependencies) {
    this.#wires = wires;
  }

  host(): SimulatedHost {
    const ends = new Set<Endpoint>();
    const listenings: NetworkListener[] = [];
    let isDead = false;
    const cut = (): void => {
      for (const end of ends) end.close();
      ends.clear();
    };
    return {
      cut,
      die: () => {
        isDead = true;
        for (const listening of listenings.splice(0)) listening.close();
        cut();
      },
      listen: async (address, accept) => {
        const take = (end: Endpoint): void => {
          ends.add(end);
          accept(end);
        };
        const close = (): void => {
          if (this.#listeners.get(address) === take) this.#listeners.delete(address);
        };
        if (!isDead) this.#listeners.set(address, take);
        listenings.push({ close });
        return { close };
      },
      connect: async (address) => {
        const take = this.#listeners.get(address);
        if (take === undefined || isDead) throw new Error(`Nobody listens at ${address}`);
        const own = new Endpoint(this.#wires);
        const other = new Endpoint(this.#wires);
        own.other = other;
        other.other = own;
        ends.add(own);
        take(other);
        return own;
      },
    };
  }
}

class Endpoint implements Channel {
  other: Endpoint | undefined;
  readonly #wires: SimulatedNetworkDependencies;
  /** The chunks in flight to this endpoint. An undefined entry marks the close of the channel. */
  readonly #incoming: (Buffer | undefined)[] = [];
  #reader: ChannelReader | undefined;
  #isPlanned = false;
  #isClosed = false;

  constructor(wires: SimulatedNetworkDependencies) {
    this.#wires = wires;
  }

  get waitingBytes(): number {
    const coming = this.other === undefined ? [] : this.other.#incoming;
    return coming.reduce((sum, bytes) => sum + (bytes?.length ?? 0), 0);
  }

  read(reader: ChannelReader): void {
    this.#reader = reader;
    this.#plan();
  }

  write(bytes: Buffer): void {
    if (this.#isClosed || this.other === undefined) return;
    const cut = this.#wires.random.below(2 * bytes.length + 1);
    const pieces = [bytes.subarray(0, cut), bytes.subarray(cut)];
    this.other.#incoming.push(...pieces.filter(({ length }) => length > 0));
    this.other.#plan();
  }

  close(): void {
    if (this.#isClosed || this.other === undefined) return;
    for (const end of [this, this.other]) {
      end.#isClosed = true;
      end.#incoming.length = end === this ? 0 : this.#wires.random.below(end.#incoming.length + 1);
      end.#incoming.push(undefined);
      end.#plan();
    }
  }

  #plan(): void {
    if (this.#isPlanned || this.#reader === undefined || this.#incoming.length === 0) return;
    this.#isPlanned = true;
    const { clock, random, delayMsMax } = this.#wires;
    if (delayMsMax === 0) clock.soon(() => this.#arrive());
    else clock.after(1 + random.below(delayMsMax), () => this.#arrive());
  }

  #arrive(): void {
    this.#isPlanned = false;
    for (let count = this.#incoming.length; count > 0 && this.#incoming.length > 0; count--) {
      const bytes = this.#incoming.shift();
      if (bytes === undefined) this.#reader?.closed();
      else this.#reader?.data(bytes);
    }
    this.#plan();
  }
}
