/**
 * Channels inside one process, for tests. Bytes arrive late and in pieces, and of what is on its
 * way when a channel ends, only a beginning does.
 */
import type { Clock } from "./clock.ts";
import type { Channel, ChannelReader, Listening, Network } from "./network.ts";
import type { Random } from "./random.ts";

/** The network as one process has it. */
export interface SimulatedHost extends Network {
  /** Ends its channels, as a fault of the network does. */
  cut(): void;
  /** The same, and it reaches nobody any more. */
  die(): void;
}

interface Wires {
  readonly clock: Clock;
  readonly random: Random;
  /** 0: bytes arrive in the next turn of the event loop. */
  readonly delayMsMax: number;
}

export class SimulatedNetwork {
  readonly #wires: Wires;
  readonly #listeners = new Map<string, (end: End) => void>();

  constructor(wires: Wires) {
    this.#wires = wires;
  }

  host(): SimulatedHost {
    const ends = new Set<End>();
    const listenings: Listening[] = [];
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
        const take = (end: End): void => {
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
        const own = new End(this.#wires);
        const other = new End(this.#wires);
        own.other = other;
        other.other = own;
        ends.add(own);
        take(other);
        return own;
      },
    };
  }
}

class End implements Channel {
  other: End | undefined;
  readonly #wires: Wires;
  /** On their way to this end; undefined is the end of the channel. */
  readonly #coming: (Buffer | undefined)[] = [];
  #reader: ChannelReader | undefined;
  #isPlanned = false;
  #isClosed = false;

  constructor(wires: Wires) {
    this.#wires = wires;
  }

  get waitingBytes(): number {
    const coming = this.other === undefined ? [] : this.other.#coming;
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
    this.other.#coming.push(...pieces.filter(({ length }) => length > 0));
    this.other.#plan();
  }

  close(): void {
    if (this.#isClosed || this.other === undefined) return;
    for (const end of [this, this.other]) {
      end.#isClosed = true;
      end.#coming.length = end === this ? 0 : this.#wires.random.below(end.#coming.length + 1);
      end.#coming.push(undefined);
      end.#plan();
    }
  }

  #plan(): void {
    if (this.#isPlanned || this.#reader === undefined || this.#coming.length === 0) return;
    this.#isPlanned = true;
    const { clock, random, delayMsMax } = this.#wires;
    if (delayMsMax === 0) clock.soon(() => this.#arrive());
    else clock.after(1 + random.below(delayMsMax), () => this.#arrive());
  }

  #arrive(): void {
    this.#isPlanned = false;
    for (let count = this.#coming.length; count > 0 && this.#coming.length > 0; count--) {
      const bytes = this.#coming.shift();
      if (bytes === undefined) this.#reader?.closed();
      else this.#reader?.data(bytes);
    }
    this.#plan();
  }
}
