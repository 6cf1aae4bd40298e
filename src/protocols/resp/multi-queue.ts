/**
 * The commands between MULTI and EXEC.
 *
 * As in Redis, a command that fails at EXEC does not undo the others; if a command is rejected
 * while it is queued, EXEC rejects them all. A failure that Redis could not have had undoes them
 * all: see transaction-failure.ts.
 */
import { checkAccess } from "./access.ts";
import { mayWrite } from "./command-writes.ts";
import type { CommandQueue, CountedCommand, RespClient } from "./command.ts";
import { transactionRole } from "./in-transaction.ts";
import { errorText, TransactionError } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { noteTime, runCommand } from "./run-command.ts";
import { failsTransaction } from "./transaction-failure.ts";

/** Most commands, and most bytes of their arguments, that are queued. */
const COMMANDS_MAX = 100_000;
const BYTES_MAX = 64 * 1024 * 1024;

export class MultiQueue implements CommandQueue {
  readonly #commands: CountedCommand[] = [];
  #bytes = 0;
  #isRefused = false;
  mayWrite = false;

  /** EXEC must fail: a command could not be queued. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  get commands(): readonly CountedCommand[] {
    return this.#commands;
  }

  take({ name, spec, args, counts }: CountedCommand, reply: ReplyWriter): boolean {
    if (transactionRole(spec.name) === "own") return false;
    for (const arg of args) this.#bytes += arg.length;
    if (this.#commands.length >= COMMANDS_MAX || this.#bytes > BYTES_MAX) {
      this.#isRefused = true;
      throw new TransactionError(
        `ERR MULTI must have at most ${COMMANDS_MAX} commands of ${BYTES_MAX} bytes`,
      );
    }
    // The arguments are views of what arrived, which would stay in memory with them.
    const copies = args.map((arg) => Buffer.from(arg));
    this.add({ name: Buffer.from(name), spec, args: copies, counts });
    reply.queued();
    return true;
  }

  add(command: CountedCommand): void {
    this.#commands.push(command);
    this.mayWrite ||= mayWrite(command);
  }

  refused(): void {
    this.#isRefused = true;
  }

  /** Runs everything; one reply for each command. */
  run(client: RespClient, reply: ReplyWriter): void {
    reply.array(this.#commands.length);
    const { clock } = client.server;
    let since = clock.monotonic();
    for (const request of this.#commands) {
      runQueued(client, request, reply);
      const now = clock.monotonic();
      noteTime(client, request, now - since);
      since = now;
    }
  }
}

/** Writes one reply, be it an error; throws what undoes all commands of the queue. */
export function runQueued(client: RespClient, request: CountedCommand, reply: ReplyWriter): void {
  const { spec, args } = request;
  const before = reply.length;
  try {
    checkAccess(client, spec, args);
    const done = runCommand(client, request, reply);
    if (done !== undefined) {
      // No client is left to get the reply.
      done.catch(() => undefined);
      throw new TransactionError(`ERR ${spec.name} must not wait inside MULTI`);
    }
  } catch (error) {
    if (failsTransaction(error)) throw error;
    reply.rewind(before);
    reply.error(errorText(error));
  }
}
