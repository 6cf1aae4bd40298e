/**
 * The port for connections between the processes of one database. Its implementations:
 * real-network.ts (Unix sockets), local-network.ts (in one process) and simulated-network.ts.
 */

export interface ChannelReader {
  /** The next bytes, cut anywhere. They stay valid. */
  data(bytes: Buffer): void;
  /** Called once, whoever has closed it. What was written last may not have arrived. */
  closed(): void;
}

/** Bytes in both directions, in order. */
export interface Channel {
  /** Written, and not taken by the other end yet. */
  readonly waitingBytes: number;
  /** To be called once. */
  read(reader: ChannelReader): void;
  /** The bytes must not change afterwards. */
  write(bytes: Buffer): void;
  close(): void;
}

export interface Listening {
  /** Accepts no more channels. Those that are open stay so. */
  close(): void;
}

export interface Network {
  /** Takes the address over from a process that has ended. */
  listen(address: string, accept: (channel: Channel) => void): Promise<Listening>;
  /** Rejects if nobody listens there. */
  connect(address: string): Promise<Channel>;
}
