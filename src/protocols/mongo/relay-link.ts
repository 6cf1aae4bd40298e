/**
 * Carries commands of MongoDB's protocol between processes: see relay.ts. It exists before the
 * listener does, because a service must be offered before there are links.
 */
import type { Handlers, Links, Service } from "../../cluster/links.ts";
import type { ProcessStatus } from "./traffic.ts";
import type { Message } from "./wire/message.ts";

export interface RelayedCommand {
  readonly client: number;
  readonly user: string;
  readonly ends: Readonly<Record<"remoteAddress" | "localAddress" | "reachedAt", string>>;
  readonly message: Message;
}

export interface RelayCalls {
  /** The answer, when it is durable. */
  run(command: RelayedCommand): Buffer;
  /** Ends a wait for documents. */
  cancel(client: number): void;
  interrupt(client: number): void;
  close(client: number): void;
  status(): ProcessStatus;
  /** For currentOp; without a user, those of all users. */
  operations(withIdle: boolean, user: string | undefined): Buffer[];
}

export class RelayLink {
  readonly links: Links;
  readonly service: Service<RelayCalls>;
  /** Commands wait until the listener has called this. */
  serve: (handlers: Handlers<RelayCalls>) => void = () => {};
  readonly #running = new Map<Promise<Buffer>, readonly [process: number, client: number]>();

  constructor(links: Links) {
    const served = new Promise<Handlers<RelayCalls>>((resolve) => (this.serve = resolve));
    this.links = links;
    this.service = links.offer<RelayCalls>("mongo", {
      run: async (from, command) => (await served).run(from, command),
      cancel: async (from, client) => (await served).cancel(from, client),
      interrupt: async (from, client) => (await served).interrupt(from, client),
      operations: async (...args) => (await served).operations(...args),
      status: async (from) => (await served).status(from),
      close: async (from, client) => (await served).close(from, client),
    });
  }

  /** The processes that take its calls, which those of an earlier release do not. */
  get others(): readonly number[] {
    return this.links.olderNode === undefined ? this.links.others : [];
  }

  run(process: number, command: RelayedCommand): Promise<Buffer> {
    const answer = this.service.call(process, "run", command);
    this.#running.set(answer, [process, command.client]);
    return answer.finally(() => this.#running.delete(answer));
  }

  /** Before a handover: ends the waits in that process, and resolves when it has answered. */
  async finish(process: number): Promise<void> {
    const running = [...this.#running].filter(([, [to]]) => to === process);
    for (const [, [, client]] of running) this.service.tell(process, "cancel", client);
    await Promise.allSettled(running.map(([answer]) => answer));
  }

  closed(client: number): void {
    for (const other of this.others) this.service.tell(other, "close", client);
  }
}
