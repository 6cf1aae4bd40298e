/** Decides when the commands of one connection may use the thread. See ports/scheduler.ts. */
import { schedulerOf } from "../../ports/scheduler.ts";
import type { Scheduler } from "../../ports/scheduler.ts";
import { ClientWork } from "../client-work.ts";
import type { ConnectedClient } from "./client.ts";
import type { CommandSpec } from "./command.ts";

const urgentCommands: ReadonlySet<string> = new Set([
  "ping",
  "COMMIT",
  "EVENT.TAKE",
  "EVENT.ACK",
  "EVENT.NACK",
  "EVENT.EXTEND",
  "EVENT.POSTPONE",
]);

export class CommandTurns {
  /** Whether the commands that follow without a wait belong to a request that was admitted. */
  isAdmitted = false;
  readonly #scheduler: Scheduler;
  readonly #work: ClientWork;

  constructor(client: ConnectedClient) {
    this.#scheduler = schedulerOf(client.server.clock);
    this.#work = new ClientWork(client);
  }

  /** Returns a promise if the command must wait. `now` is -1 if the clock was not just read. */
  admit(spec: CommandSpec | undefined, now: number): Promise<void> | undefined {
    const scheduler = this.#scheduler;
    if (this.isAdmitted && (now < 0 || !scheduler.areRequestsOver(now))) return undefined;
    const time = now < 0 ? undefined : now;
    if (urgentCommands.has(spec?.name ?? "")) return void scheduler.enter(this.#work, time);
    this.isAdmitted = true;
    return scheduler.admit(this.#work, time);
  }
}
