/** Builds the handlers of LMPOP, ZMPOP and their blocking forms. */
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { KeyType } from "../../../models/keys/header.ts";
import type { SteppedTransaction } from "../../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { CommandHandler } from "../command.ts";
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

export function multiPopHandler<End>(
  kind: MultiPop<End>,
  { isBlocking }: { readonly isBlocking: boolean },
): CommandHandler {
  const { type, endAt } = kind;
  return (client, args, reply) => {
    const { keys, end, count } = parseMultiPopArguments(isBlocking ? args.slice(1) : args, endAt);
    const popFirstOf = (names: readonly Key[]) =>
      runSlicedWrite(client, {
        keys: names,
        steps: (tx, at) => popFirst(tx, at, { kind, names, end, count }),
      });
    return replyInSlicesOrBlock(client, reply, {
      args,
      keys,
      type,
      timeoutMs: isBlocking ? parseBlockTimeoutAt(args, 0) : undefined,
      first: () => popFirstOf(keys),
      attempt: (key) => popFirstOf([key]),
    });
  };
}

function* popFirst<End>(
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: {
    readonly kind: MultiPop<End>;
    readonly names: readonly Key[];
    readonly end: End;
    readonly count: number;
  },
): Steps<SteppedReply | undefined> {
  const { kind, names, end, count } = request;
  const meter = new StepMeter();
  for (const key of names) {
    if (meter.add(key.length)) yield;
    const writeElements = yield* kind.pop(tx, keys, { key, end, count });
    if (writeElements === undefined) continue;
    return (reply) => {
      reply.array(2);
      reply.binary(key);
      return writeElements(reply);
    };
  }
  return undefined;
}
