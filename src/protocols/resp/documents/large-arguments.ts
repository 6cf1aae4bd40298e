/** Parses the large filter or update of a BUCKET command in time slices, before its handler runs. */
import type { Steps } from "../../../base/steps.ts";
import { isDocument } from "../../../bson/types.ts";
import { connectionClosedError } from "../../../engine/sessions/call-context.ts";
import { encodeOperandsInSteps } from "../../../mql/update/encoded-operands.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import type { CommandHandler } from "../command.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { isLargeArgument, parseArgumentAhead } from "./document-forms.ts";

/** Names the arguments after the bucket that are documents, as the handler does in its errors. */
export type ArgumentLabels = readonly (string | undefined)[];

interface Options {
  readonly labels: ArgumentLabels | ((args: readonly Buffer[]) => ArgumentLabels);
  readonly writes?: boolean;
}

export function withLargeArguments(
  handler: CommandHandler,
  { labels, writes = false }: Options,
): CommandHandler {
  return (client, args, reply) => {
    if (!args.some(isLargeArgument)) return handler(client, args, reply);
    const { context } = client.session;
    const named = typeof labels === "function" ? labels(args) : labels;
    const parsed = computeInSlices(client, parseAhead(args, named));
    if (parsed === undefined) return handler(client, args, reply);
    return parsed.then(async () => {
      if (writes) await waitUntilWritesAllowed(client);
      // The handler takes the session's current context, which must still be that of the command.
      if (context.isAbandoned) throw connectionClosedError();
      context.throwIfEnded();
      return handler(client, args, reply);
    });
  };
}

function* parseAhead(args: readonly Buffer[], labels: ArgumentLabels): Steps<undefined> {
  for (const [at, label] of labels.entries()) {
    const argument = args[at + 1];
    if (label === undefined || argument === undefined || !isLargeArgument(argument)) continue;
    const value = yield* parseArgumentAhead(argument, label);
    if (label === "Update" && isDocument(value)) yield* encodeOperandsInSteps(value);
  }
}
