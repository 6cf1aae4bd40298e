/**
 * Moves a connection to the process that runs its transactions, because relaying a small command
 * costs more than running it. In a cluster, that process may be on another node, so nothing moves.
 */
import type { MongoClient } from "./client.ts";
import type { CommandRelayChannel } from "./command-relay-channel.ts";

/** The number of consecutive commands of transactions that must go to the same process. */
export const COMMANDS_BEFORE_MOVE = 32;

export class ConnectionMover {
  readonly #link: CommandRelayChannel;
  readonly #streaks = new WeakMap<MongoClient, { readonly process: number; count: number }>();

  constructor(link: CommandRelayChannel) {
    this.#link = link;
  }

  /** Counts a command of a transaction. Must be called before the command is relayed. */
  count(client: MongoClient, process: number): void {
    if (client.server.cluster !== undefined) return;
    const streak = this.#streaks.get(client);
    if (streak?.process !== process) this.#streaks.set(client, { process, count: 1 });
    else if (++streak.count === COMMANDS_BEFORE_MOVE && process !== this.#link.links.own)
      void this.#move(client, process);
  }

  async #move(client: MongoClient, process: number): Promise<void> {
    const { commands } = client;
    const status = await this.#link.service.call(process, "status").catch(() => undefined);
    // Leave room for the new clients of that process.
    if (status === undefined || status.open.connections >= status.open.available) return;
    // A later command could be an unacknowledged write, which the next process would not wait for.
    if (client.commands === commands) client.connection.moveTo?.(process);
    else this.#streaks.delete(client);
  }
}
