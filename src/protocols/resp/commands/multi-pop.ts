/** Builds the handlers that pop from the first of several keys, such as LMPOP and BZPOPMIN. */
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { KeyType } from "../../../models/keys/header.ts";
import type { SteppedTransaction } from "../../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runSlicedWrite } from "../sliced-commands.ts";
import type { SteppedReply } from "../sliced-commands.ts";
import { parseBlockTimeoutAt } from "./blocking.ts";
import { parseMultiPopArguments } from "./member-arguments.ts";
import { replyInSlicesOrBlock } from "./sliced-blocking.ts";

export interface MultiPop<End> {
  readonly type: KeyType;
  readonly endAt: (args: readonly Buffer[], at: number) => End;
  /** Pops from one key. Returns the reply that lists the elements, or undefined if it is missing. */
  pop(
    tx: SteppedTransaction,
    keys: KeyOperationContext,
    request: { readonly key: Key; readonly end: End; readonly count: number },
  ): Steps<SteppedReply | undefined>;
}

/** A command that pops from the first of its keys that has elements. */
export interface FirstKeyPop {
  readonly args: readonly Buffer[];
  readonly keys: readonly Key[];
  readonly type: KeyType;
  /** If undefined, the command does not block. */
  readonly timeoutMs: number | undefined;
  /** Pops from one key. Returns the whole reply, or undefined if the key is missing. */
  pop(tx: SteppedTransaction, keys: KeyOperationContext, key: Key): Steps<SteppedReply | undefined>;
}

export function multiPopHandler<End>(
  kind: MultiPop<End>,
  { isBlocking }: { readonly isBlocking: boolean },
): CommandHandler {
  const { type, endAt } = kind;
  return (client, args, reply) => {
    const { keys, end, count } = parseMultiPopArguments(isBlocking ? args.slice(1) : args, endAt);
    return popFromFirstKey(client, reply, {
      args,
      keys,
      type,
      timeoutMs: isBlocking ? parseBlockTimeoutAt(args, 0) : undefined,
      pop: (tx, at, key) => withKeyName(key, kind.pop(tx, at, { key, end, count })),
    });
  };
}

export function popFromFirstKey(
  client: RespClient,
  reply: ReplyWriter,
  command: FirstKeyPop,
): void | Promise<void> {
  const { args, keys, type, timeoutMs } = command;
  const popFirstOf = (names: readonly Key[]) =>
    runSlicedWrite(client, {
      keys: names,
      steps: (tx, at) => popFirst(names, (key) => command.pop(tx, at, key)),
    });
  return replyInSlicesOrBlock(client, reply, {
    args,
    keys,
    type,
    timeoutMs,
    first: () => popFirstOf(keys),
    attempt: (key) => popFirstOf([key]),
  });
}

function* popFirst(
  names: readonly Key[],
  pop: (key: Key) => Steps<SteppedReply | undefined>,
): Steps<SteppedReply | undefined> {
  const meter = new StepMeter();
  for (const key of names) {
    if (meter.add(key.length)) yield;
    const found = yield* pop(key);
    if (found !== undefined) return found;
  }
  return undefined;
}

function* withKeyName(
  key: Key,
  pop: Steps<SteppedReply | undefined>,
): Steps<SteppedReply | undefined> {
  const writeElements = yield* pop;
  if (writeElements === undefined) return undefined;
  return (reply) => {
    reply.array(2);
    reply.binary(key);
    return writeElements(reply);
  };
}
