/**
 * Runs the blocking commands that can return many elements, such as XREAD and BLMPOP.
 *
 * An attempt that needs several time slices ends the wait, so no timeout interrupts it, and later
 * waiters of its key are served after it. If a transaction takes the elements meanwhile, the command
 * blocks again for the rest of its timeout, behind the other waiters.
 */
import type { Key } from "../../../base/key.ts";
import type { RespClient } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { writeReply } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import { blockUntilKeysHaveData, clientMayBlock } from "./blocking.ts";
import type { BlockingCommand } from "./blocking.ts";

/** The reply of an attempt, or undefined if it found nothing. */
export type SlicedAttempt = SteppedReply | undefined | Promise<SteppedReply | undefined>;

export interface SlicedBlockingCommand extends Pick<
  BlockingCommand<unknown>,
  "keys" | "type" | "noticesRemoval" | "group"
> {
  readonly args: readonly Buffer[];
  /** If undefined, the command does not block. */
  readonly timeoutMs: number | undefined;
  /** Tries all keys. */
  readonly first: () => SlicedAttempt;
  /** Tries a key that has been written. */
  readonly attempt: (key: Key) => SlicedAttempt;
}

/** The outcome of an attempt that has taken several slices. */
interface SlicedOutcome {
  readonly found: SteppedReply | undefined;
}

type Outcome = SteppedReply | SlicedOutcome | Promise<SlicedOutcome> | undefined;

export function replyInSlicesOrBlock(
  client: RespClient,
  reply: ReplyWriter,
  command: SlicedBlockingCommand,
): void | Promise<void> {
  const { session, server } = client;
  const first = command.first();
  if (typeof first === "function") return writeReply(session, reply, first);
  const { args } = command;
  const timeoutMs = clientMayBlock(client) ? command.timeoutMs : undefined;
  const startedAt = server.clock.monotonic();
  const serve = (attempt: Promise<SteppedReply | undefined>): Promise<SlicedOutcome> => {
    client.isBeingServed = true;
    return attempt.then((found) => ({ found }));
  };
  const block = (hasTriedHere: boolean): void | Promise<void> => {
    client.isBeingServed = false;
    if (timeoutMs === undefined) return reply.nullArray();
    const waitedMs = hasTriedHere ? 0 : Math.floor(server.clock.monotonic() - startedAt);
    return blockUntilKeysHaveData<Outcome>(client, args, {
      ...command,
      hasTriedHere,
      timeoutMs: Math.max(1, timeoutMs - waitedMs),
      attempt: (key) => {
        const result = command.attempt(key);
        return result instanceof Promise ? serve(result) : result;
      },
      answer,
    });
  };
  const answer = (outcome: Outcome): void | Promise<void> => {
    if (outcome === undefined) return reply.nullArray();
    if (typeof outcome === "function") return writeReply(session, reply, outcome);
    if (outcome instanceof Promise) return outcome.then(answer);
    const { found } = outcome;
    if (found !== undefined) return writeReply(session, reply, Promise.resolve(found));
    return block(false);
  };
  return first === undefined ? block(true) : answer(serve(first));
}
