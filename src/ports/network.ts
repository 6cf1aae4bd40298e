/**
 * The port for connections between the processes of one database. Its implementations:
 * real-network.ts (Unix sockets), in-process-network.ts (in one process) and simulated-network.ts.
 */

export interface ChannelReader {
  /**
   * Receives the next chunk of the stream. Chunk boundaries are arbitrary, and the buffer may be
   * kept.
   */
  data(bytes: Buffer): void;
  /** Called once when either side closes the channel. The last bytes written may have been lost. */
  closed(): void;
}

/** An ordered, bidirectional byte stream. */
export interface Channel {
  /** The number of bytes that have been written but not yet delivered to the other end. */
  readonly waitingBytes: number;
  /** Starts delivering incoming bytes to `reader`. Must be called only once. */
  read(reader: ChannelReader): void;
  /** Sends the bytes. The caller must not modify the buffer afterwards. */
  write(bytes: Buffer): void;
  close(): void;
}

export interface NetworkListener {
  /** Stops accepting channels. Existing channels stay open. */
  close(): void;
}

export interface Network {
  /** Listens at `address`, replacing any socket that an exited process left there. */
  listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener>;
  /** Opens a channel. Rejects if no process listens at `address`. */
  connect(address: string): Promise<Channel>;
}
