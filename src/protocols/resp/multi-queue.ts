/**
 * Queues and runs the commands between MULTI and EXEC.
 *
 * As in Redis, a command that fails during EXEC does not undo the others, but a command that is
 * rejected while queueing makes EXEC fail. A failure that cannot occur in Redis undoes all
 * commands; see transaction-failure.ts.
 */
import { checkAccessInExec } from "./access.ts";
import { mayWriteOrPublish } from "./command-writes.ts";
import type { MultiCommandQueue, CommandWithStats, RespClient } from "./command.ts";
import { commandBehaviorInTransaction } from "./in-transaction.ts";
import { errorReplyText, TransactionAbortError } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { recordCommandDuration, runCommand } from "./run-command.ts";
import { escalateWorkflowError, isFatalToTransaction } from "./transaction-failure.ts";

/** The maximum number of queued commands, and the maximum total size of their arguments. */
const COMMANDS_MAX = 100_000;
const BYTES_MAX = 64 * 1024 * 1024;
const COMMAND_OVERHEAD_BYTES = 500;

export class MultiQueue implements MultiCommandQueue {
  readonly #commands: CommandWithStats[] = [];
  #bytes = 0;
  #isRefused = false;
  mayWrite = false;

  /** Whether a command could not be queued, so that EXEC must fail. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  get memoryBytes(): number {
    return this.#bytes + this.#commands.length * COMMAND_OVERHEAD_BYTES;
  }

  get commands(): readonly CommandWithStats[] {
    return this.#commands;
  }

  take({ name, spec, args, counts }: CommandWithStats, reply: ReplyWriter): boolean {
    if (commandBehaviorInTransaction(spec.name) === "own") return false;
    for (const arg of args) this.#bytes += arg.length;
    if (this.#commands.length >= COMMANDS_MAX || this.#bytes > BYTES_MAX) {
      this.#isRefused = true;
      throw new TransactionAbortError(
        `ERR MULTI must have at most ${COMMANDS_MAX} commands of ${BYTES_MAX} bytes`,
      );
    }
    // Copy the arguments, because they would keep the whole input buffer in memory.
    const copies = args.map((arg) => Buffer.from(arg));
    this.add({ name: Buffer.from(name), spec, args: copies, counts });
    reply.queued();
    return true;
  }

  add(command: CommandWithStats): void {
    this.#commands.push(command);
    this.mayWrite ||= mayWriteOrPublish(command);
  }

  markFailed(): void {
    this.#isRefused = true;
  }

  /** Runs all queued commands, and writes an array of their replies. */
  run(client: RespClient, reply: ReplyWriter): void {
    reply.array(this.#commands.length);
    const { clock } = client.server;
    let since = clock.monotonic();
    for (const request of this.#commands) {
      runQueuedCommand(client, request, reply);
      const now = clock.monotonic();
      recordCommandDuration(client, request, now - since);
      since = now;
    }
  }
}

/**
 * Runs a queued command and writes its reply or error. Throws errors that abort the transaction.
 */
export function runQueuedCommand(
  client: RespClient,
  request: CommandWithStats,
  reply: ReplyWriter,
): void {
  const { spec, args } = request;
  const before = reply.length;
  try {
    checkAccessInExec(client, spec, args);
    const done = runCommand(client, request, reply);
    if (done !== undefined) {
      // Nothing awaits this promise, so prevent an unhandled rejection.
      done.catch(() => undefined);
      throw new TransactionAbortError(`ERR ${spec.name} must not wait inside MULTI`);
    }
  } catch (thrown) {
    const error = escalateWorkflowError(spec.name, thrown);
    if (isFatalToTransaction(error)) throw error;
    reply.rewind(before);
    reply.error(errorReplyText(error));
  }
}
