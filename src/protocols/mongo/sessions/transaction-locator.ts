/**
 * Finds the process that runs a transaction. Its first command decides that, but a driver may send
 * the later ones through any process, and a commit does not even name the database.
 */
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { CommandRelayChannel } from "../command-relay-channel.ts";
import type { MongoServer } from "../mongo-server.ts";
import type { SessionTransaction } from "./session-id.ts";

const SESSIONS_MAX = 10_000;
/** How long the likely process may take to reply before all others are asked too. */
const LIKELY_MS_MAX = 50;

export class TransactionLocator {
  readonly #server: MongoServer;
  readonly #link: CommandRelayChannel;
  /** The last transaction of each session that this process has routed. */
  readonly #routed = new Map<string, { readonly number: bigint; readonly process: number }>();

  constructor(server: MongoServer, link: CommandRelayChannel) {
    this.#server = server;
    this.#link = link;
  }

  isLocal({ session, number }: SessionTransaction): boolean {
    return this.#server.sessions.find(session)?.hasBegun(number) === true;
  }

  /** Returns the transaction's process if that needs no search. */
  known(transaction: SessionTransaction): number | undefined {
    const { links } = this.#link;
    if (this.isLocal(transaction)) return links.own;
    const last = this.#routed.get(transaction.session);
    const isCurrent = last?.number === transaction.number && links.linkToken(last.process);
    return isCurrent ? last.process : undefined;
  }

  remember({ session, number }: SessionTransaction, process: number): void {
    if (this.#routed.size >= SESSIONS_MAX) this.#routed.clear();
    this.#routed.set(session, { number, process });
  }

  /** Returns undefined if no running process has the transaction. */
  async search(transaction: SessionTransaction, guess: number): Promise<number | undefined> {
    const likely = this.#routed.get(transaction.session)?.process ?? guess;
    const first = this.#askAll(transaction, [likely]);
    const found =
      (await awaitWithTimeout(this.#server.clock, LIKELY_MS_MAX, first)) ??
      (await this.#askAll(transaction, this.#link.others));
    if (found !== undefined) this.remember(transaction, found);
    return this.known(transaction);
  }

  /** Resolves at the first positive reply, so that a process that hangs delays only its own clients. */
  #askAll(
    transaction: SessionTransaction,
    processes: readonly number[],
  ): Promise<number | undefined> {
    return new Promise((resolve) => {
      const asked = processes.map(async (process) => {
        if (await this.#link.service.call(process, "hasTransaction", transaction)) resolve(process);
      });
      void Promise.allSettled(asked).then(() => resolve(undefined));
    });
  }
}
