/**
 * Wraps a client's socket while one listener serves it. On a cluster node, the socket can outlive
 * the listener: a follower pipes it to the leader, and a leadership handover *suspends* it between
 * two commands. The port's next listener then resumes it from `clientState` and the unread bytes.
 */
import type { SuspendedClient } from "../cluster/inter-node-stream.ts";
import type { Clock } from "../ports/clock.ts";
import type { SuspendedConnectionStore, ClientSocket, RelayedConnection } from "./open-port.ts";
import { PEER_GONE } from "./paced-close.ts";

/** How long a client may keep its end open after the leader has closed the other. */
const LINGER_MS = 5_000;

export interface SocketEventHandlers {
  readonly data: (chunk: Buffer) => void;
  readonly end: () => void;
  /** It may be called twice. */
  readonly close: () => void;
  /**
   * Called on a socket error, which is always followed by `close` for the same
   * connection.
   */
  readonly error?: () => void;
}

export class SuspendableSocket {
  /**
   * Whether a handover has begun. Reading has stopped, and suspend() must follow the last reply.
   */
  isHandingOver = false;
  readonly #socket: ClientSocket;
  readonly #events: SocketEventHandlers;
  readonly #suspendedStore: SuspendedConnectionStore | undefined;

  constructor(
    socket: ClientSocket,
    events: SocketEventHandlers,
    suspendedStore: SuspendedConnectionStore | undefined,
  ) {
    this.#socket = socket;
    this.#events = events;
    this.#suspendedStore = suspendedStore;
    socket.off("error", ignore).on("error", ignore);
    for (const [name, listener] of Object.entries(events)) socket.on(name, listener);
    socket.on(PEER_GONE, this.#onPeerGone);
    if (socket.clientState === undefined) return;
    // The client may have closed its side while no listener was serving the socket.
    if (socket.readableEnded) socket.destroySoon();
    else socket.resume();
  }

  /** Starts the handover when the listener closes. Returns false if no listener will take over. */
  beginHandover(): boolean {
    this.isHandingOver = this.#suspendedStore?.keeps(this.#socket) === true;
    if (this.isHandingOver) this.#socket.pause();
    return this.isHandingOver;
  }

  /** Starts a handover to the process of a shard. Returns false if the socket cannot move. */
  beginMove(shard: number): boolean {
    return this.#suspendedStore?.directTo?.(this.#socket, shard) === true && this.beginHandover();
  }

  /**
   * Hands the socket over for the next listener, and then reports it as closed to this listener.
   */
  suspend(client: SuspendedClient): void {
    this.#release();
    void this.#handOver(client).then(this.#events.close);
  }

  /** Pipes the socket to the leader, and reports it as closed to this listener. */
  pipeTo(leader: RelayedConnection, clock: Clock): void {
    const socket = this.#socket;
    const closeLeader = (): void => void leader.destroy();
    this.#release();
    if (this.#suspendedStore !== undefined) leader.allowReturn?.();
    const closeIfReset = (): void => (socket.destroyed ? closeLeader() : undefined);
    socket.on(PEER_GONE, closeIfReset);
    socket.once("close", closeLeader).pipe(leader).pipe(socket, { end: false });
    leader.once("end", () => leader.returned ?? socket.end());
    leader.once("close", () => {
      socket.off("close", closeLeader).off(PEER_GONE, closeIfReset);
      if (!leader.readableEnded) return void socket.destroy();
      if (leader.returned !== undefined) return void this.#handOver(leader.returned);
      const linger = clock.after(LINGER_MS, () => socket.destroy());
      return void socket.once("close", () => linger.cancel());
    });
    this.#events.close();
  }

  async #handOver(client: SuspendedClient): Promise<void> {
    const socket = this.#socket;
    if (socket.destroyed || socket.readableEnded) return socket.destroySoon();
    return this.#suspendedStore?.keep(restoreSuspendedClient(socket.pause(), client));
  }

  /** A client that was reset must take nothing more while its socket waits to be closed. */
  readonly #onPeerGone = (): void => {
    if (this.#socket.destroyed) this.#events.close();
  };

  #release(): void {
    this.#socket.off(PEER_GONE, this.#onPeerGone);
    for (const [name, listener] of Object.entries(this.#events)) this.#socket.off(name, listener);
  }
}

/** Prepares a socket that is not being read for its next listener. */
export function restoreSuspendedClient(
  socket: ClientSocket,
  client: SuspendedClient,
): ClientSocket {
  if (client.unread.length > 0) socket.unshift(client.unread);
  return Object.assign(socket, { clientState: client.state });
}

function ignore(): void {}
