/** Provides the common logic of blocking commands, on top of engine/keys/key-waiter-registry.ts. */
import { must } from "../../../base/assert.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { KeyWaitRequest } from "../../../engine/keys/key-waiter-registry.ts";
import { parseLongDouble } from "../../../models/keys/long-double.ts";
import type { KeyStepRunner } from "../../../sharding/keys/deferred-steps.ts";
import { isOutcomeUnknown } from "../../../sharding/links/local-shard.ts";
import { checkCommandAccess } from "../access.ts";
import { commandKeys } from "../command-keys.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, clientUnblockedError } from "../reply-error.ts";
import { withKeyStepRunner } from "../sliced-commands.ts";
import { argumentAt, keyArgumentAt } from "./arguments.ts";

export interface BlockingCommand<T> extends Omit<
  KeyWaitRequest<T>,
  "space" | "heldBy" | "isOutdated"
> {
  /** Writes the reply. `result` is undefined after a timeout. */
  readonly answer: (result: T | undefined) => void | Promise<void>;
  /**
   * Whether the first attempt ran locally and in this tick (the default), rather than in a
   * cross-shard transaction or in several time slices.
   */
  readonly hasTriedHere?: boolean;
}

/** The receiver of the command that would block, for each client that is in runWithoutBlocking(). */
const deferrals = new WeakMap<RespClient, (command: BlockingCommand<unknown>) => void>();

/**
 * Keeps the client's handlers from blocking until `run` has ended. A handler that would block writes
 * no reply, and `defer` receives the command to pass to startBlockingCommand().
 */
export async function runWithoutBlocking(
  client: RespClient,
  defer: (command: BlockingCommand<unknown>) => void,
  run: () => Promise<void>,
): Promise<void> {
  deferrals.set(client, defer);
  try {
    await run();
  } finally {
    deferrals.delete(client);
  }
}

/** Replies from the first key that has data, or blocks until a key has data. */
export function replyOrBlock<T>(
  client: RespClient,
  args: readonly Buffer[],
  command: BlockingCommand<T>,
): void | Promise<void> {
  const result = tryKeysUntilResult(command.keys, command.attempt);
  return result === undefined
    ? blockUntilKeysHaveData(client, args, command)
    : command.answer(result);
}

function tryKeysUntilResult<T>(
  keys: readonly Key[],
  attempt: (key: Key) => T | undefined,
): T | undefined {
  for (const key of keys) {
    const result = attempt(key);
    if (result !== undefined) return result;
  }
  return undefined;
}

/**
 * Whether the client may block. In MULTI, scripts and BEGIN, blocking commands reply immediately.
 */
export function clientMayBlock(client: RespClient): boolean {
  const { session, connection } = client;
  const isAlone = !session.isAtomic && session.transaction === undefined;
  return (isAlone || deferrals.has(client)) && connection.isEnding !== true;
}

/** Blocks a command that has just found no data in the newest state of its keys. */
export function blockUntilKeysHaveData<T>(
  client: RespClient,
  args: readonly Buffer[],
  command: BlockingCommand<T>,
): void | Promise<void> {
  if (!clientMayBlock(client)) return command.answer(undefined);
  const defer = deferrals.get(client);
  if (defer === undefined) return startBlockingCommand(client, args, command);
  return defer(command as BlockingCommand<unknown>);
}

export function startBlockingCommand<T>(
  client: RespClient,
  args: readonly Buffer[],
  command: BlockingCommand<T>,
): Promise<void> {
  const { session, server, router } = client;
  const spec = must(client.lastCommand);
  const isWrite = spec.flags.includes("write");
  const { keys, hasTriedHere = true } = command;
  const request: KeyWaitRequest<T> = {
    ...command,
    isOutdated: !hasTriedHere,
    space: () => session.keys().space,
    heldBy: () => server.clients.pause.holds(isWrite),
    attempt: (key) => {
      checkCommandAccess(client, spec, args);
      session.seeNewest();
      const result = command.attempt(key);
      // Once the command has its result, it can no longer be cancelled. The exception is a
      // cross-shard transaction, which has not committed yet.
      if (result !== undefined && !session.isAtomic) client.cancelWait = undefined;
      return result;
    },
  };
  const otherKeys = commandKeys(spec, args).slice(keys.length).map(keyFromBytes);
  const withSteps = <R>(runSteps: KeyStepRunner, run: () => R): R =>
    withKeyStepRunner(client, runSteps, run);
  const wait =
    router?.waits.wait(request, { session, otherKeys, isWrite, hasTriedHere, withSteps }) ??
    session.waiters.wait(request);
  let isRefused = false;
  client.cancelWait = (why) => {
    isRefused = why === "error";
    client.cancelWait = undefined;
    wait.cancel();
  };
  return wait.result
    .finally(() => (client.cancelWait = undefined))
    .then((result) => {
      if (isRefused && result === undefined) throw clientUnblockedError();
      return command.answer(result);
    })
    .catch((error: unknown) => {
      if (isWrite && isOutcomeUnknown(error)) client.connection.destroy();
      throw error;
    });
}

/** Parses a timeout in fractional seconds, and returns milliseconds. 0 means no timeout. */
export function parseBlockTimeoutAt(args: readonly Buffer[], at: number): number {
  const text = keyArgumentAt(args, at);
  const seconds = /^\d{1,9}(?:\.\d{1,20})?$/.test(text) ? Number(text) : anySeconds(args, at);
  return validateBlockTimeout(Math.ceil(seconds * 1_000));
}

/** Validates a timeout in milliseconds, and converts 0 to infinity. */
export function validateBlockTimeout(ms: number): number {
  if (ms < 0) throw new ReplyError("ERR timeout is negative");
  if (ms >= 2 ** 63) throw new ReplyError("ERR timeout is out of range");
  return ms === 0 ? Number.POSITIVE_INFINITY : ms;
}

function anySeconds(args: readonly Buffer[], at: number): number {
  const value = parseLongDouble(argumentAt(args, at), "ERR timeout is not a float or out of range");
  if (value === "infinite") return Number.POSITIVE_INFINITY;
  return Number(value.mantissa) * 2 ** value.exponent;
}
