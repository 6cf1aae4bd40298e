/**
 * The interface for messaging between nodes. nats-peer-messaging.ts implements it over the log's
 * NATS connection, and test/support/simulated-peers.ts for simulations.
 */
export interface PeerMessaging {
  /** Broadcasts a heartbeat to all other nodes. It may arrive late, twice or never. */
  broadcast(news: Uint8Array): void;
  onBroadcast(listener: (news: Buffer) => void): void;
  /** Reports each heartbeat that a node's renewal thread sends for its blocked main thread. */
  onBlocked?(listener: (node: string) => void): void;
  /** Sends a request to one node. Throws UNAVAILABLE if there is no response. */
  request(node: string, question: Uint8Array): Promise<Buffer>;
  /** Registers the request handler. If the handler rejects, no response is sent. */
  onRequest(answer: (question: Buffer) => Promise<Uint8Array>): void;
  /**
   * Sends a one-way message to one node. Messages arrive in order, but some may be lost during a
   * reconnect.
   */
  send(node: string, message: Uint8Array): void;
  onMessage(listener: (message: Buffer) => void): void;
  close(): void;
}
