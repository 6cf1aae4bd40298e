/**
 * Carries MongoDB commands between processes; see relay.ts. It is created before the listener,
 * because services must be registered before the processes connect to each other.
 */
import type {
  ShardRpcHandlers,
  ShardLinkManager,
  ShardRpcClient,
} from "../../cluster/shard-link-manager.ts";
import type { PlacementMap } from "../../sharding/placement-map.ts";
import type { TransactionAddress } from "../../engine/documents/document-calls.ts";
import type { SessionSelection, SessionTransaction } from "./sessions/session-id.ts";
import type { ProcessTrafficStatistics } from "./traffic.ts";
import type { RequestMessage } from "./wire/message.ts";

export interface RelayedCommand {
  readonly client: number;
  readonly user: string;
  readonly ends: Readonly<Record<"remoteAddress" | "localAddress" | "reachedAt", string>>;
  readonly message: RequestMessage;
  /** The sender's transaction, in which the command changes definitions. */
  readonly transaction?: TransactionAddress | undefined;
}

export interface CommandRelayRpcMethods {
  /** Runs a command, and returns its reply once the result is durable. */
  run(command: RelayedCommand): Buffer;
  /** Cancels this client's relayed command if it is waiting for new documents. */
  cancel(client: number): void;
  interrupt(client: number): void;
  close(client: number): void;
  hasTransaction(transaction: SessionTransaction): boolean;
  endSessions(selection: SessionSelection): void;
  status(): ProcessTrafficStatistics;
  /** Returns the process's operations for currentOp, limited to `user` if it is given. */
  operations(withIdle: boolean, user: string | undefined): Buffer[];
}

export class CommandRelayChannel {
  readonly links: ShardLinkManager;
  readonly map: PlacementMap;
  readonly service: ShardRpcClient<CommandRelayRpcMethods>;
  /** Installs the handlers. Incoming calls wait until the listener has called this. */
  serve: (handlers: ShardRpcHandlers<CommandRelayRpcMethods>) => void = () => {};
  readonly #running = new Map<Promise<Buffer>, readonly [process: number, client: number]>();

  constructor({ links, map }: Pick<CommandRelayChannel, "links" | "map">) {
    const served = new Promise<ShardRpcHandlers<CommandRelayRpcMethods>>(
      (resolve) => (this.serve = resolve),
    );
    this.links = links;
    this.map = map;
    this.service = links.offer<CommandRelayRpcMethods>("mongo", {
      run: async (from, command) => (await served).run(from, command),
      cancel: async (from, client) => (await served).cancel(from, client),
      interrupt: async (from, client) => (await served).interrupt(from, client),
      operations: async (...args) => (await served).operations(...args),
      hasTransaction: async (...args) => (await served).hasTransaction(...args),
      endSessions: async (...args) => (await served).endSessions(...args),
      status: async (from) => (await served).status(from),
      close: async (from, client) => (await served).close(from, client),
    });
  }

  /**
   * The other processes that accept relayed commands. The list is empty while a node runs an older
   * software version.
   */
  get others(): readonly number[] {
    return this.links.supports("mongoRelay") ? this.links.others : [];
  }

  run(process: number, command: RelayedCommand): Promise<Buffer> {
    const answer = this.service.call(process, "run", command);
    this.#running.set(answer, [process, command.client]);
    return answer.finally(() => this.#running.delete(answer));
  }

  /**
   * Cancels the waits of the commands relayed to `process`, and resolves when they have all
   * replied. Called before a handover.
   */
  async finish(process: number): Promise<void> {
    const running = [...this.#running].filter(([, [to]]) => to === process);
    for (const [, [, client]] of running) this.service.notify(process, "cancel", client);
    await Promise.allSettled(running.map(([answer]) => answer));
  }

  closed(client: number): void {
    // After a search for its transaction, a command may have been relayed to this process itself.
    for (const each of [this.links.own, ...this.others]) this.service.notify(each, "close", client);
  }
}
