/** Builds the handlers of SADD, SREM, ZREM and HDEL, which take a key and names, and return a count. */
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { FEW_ITEMS_MAX } from "../../../models/keys/bulk-adds.ts";
import type { SteppedTransaction } from "../../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../../models/keys/keys.ts";
import type { CommandHandler } from "../command.ts";
import { writeAndReplyInSlices } from "../sliced-commands.ts";
import { keyArgumentAt, keyArgumentsFrom } from "./arguments.ts";

type Change<T> = (
  tx: SteppedTransaction,
  keys: KeyOperationContext,
  request: { readonly key: Key; readonly members: readonly Key[] },
) => T;

export function removeMembers(few: Change<number>, many: Change<Steps<number>>): CommandHandler {
  return changeMembers(few, many, { isRemoval: true });
}

export function changeMembers(
  few: Change<number>,
  many: Change<Steps<number>>,
  { isRemoval = false } = {},
): CommandHandler {
  return (client, args, reply) => {
    const key = keyArgumentAt(args, 0);
    if (args.length - 1 <= FEW_ITEMS_MAX) {
      const keys = client.session.keys();
      const request = { key, members: keyArgumentsFrom(args, 1) };
      return reply.integer(client.session.write((tx) => few(tx, keys, request)));
    }
    return writeAndReplyInSlices(client, reply, {
      keys: [key],
      isRemoval,
      *steps(tx, keys) {
        const members = yield* mapInSteps(args.slice(1), keyFromBytes);
        const count = yield* many(tx, keys, { key, members });
        return (out) => out.integer(count);
      },
    });
  };
}
