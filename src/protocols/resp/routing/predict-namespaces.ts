/**
 * Supports a MULTI that changes the namespace tree and then uses it. The change takes effect when
 * the meta shard commits, but the other shards run their commands before that. So the outcome is
 * predicted on this process's replica of the tree, and the commit fails if the prediction was
 * wrong.
 */
import { readExpectedNamespace } from "../../../engine/keys/expected-namespace.ts";
import type { ExpectedNamespaceResolution } from "../../../engine/keys/expected-namespace.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { findClientCommandDenial } from "../access.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import type { RoutingContext } from "./routing-context.ts";
import { fullCommandName, routeOfCommand } from "./command-routes.ts";
import { captureReply } from "./run-locally.ts";
import { isEventMutationCommand } from "./topic-routes.ts";

/**
 * The predicted state, after a command, of the current namespace and of any requested namespace.
 */
export type PredictedNamespaces = readonly [
  current: ExpectedNamespaceResolution,
  ...asked: ExpectedNamespaceResolution[],
];

export function changesNamespaceTree(command: ParsedCommand): boolean {
  return /^namespace\|(?:create|move|remove)$/.test(fullCommandName(command));
}

export function switchesNamespace(command: ParsedCommand): boolean {
  return fullCommandName(command) === "namespace|use" || command.spec.name === "select";
}

/**
 * Predicts the namespaces after each tree change and each later namespace switch, by queue index.
 */
export function predictNamespacesInMulti(
  { client, coordinator }: RoutingContext,
  commands: readonly ParsedCommand[],
): ReadonlyMap<number, PredictedNamespaces> {
  const predicted = new Map<number, PredictedNamespaces>();
  const first = commands.findIndex(changesNamespaceTree);
  const isAffected = (each: ParsedCommand) => {
    return (
      switchesNamespace(each) ||
      isEventMutationCommand(each) ||
      /^(?:key|map)/.test(routeOfCommand(each))
    );
  };
  if (first < 0 || !commands.slice(first).some(isAffected)) return predicted;
  const { session } = client;
  const { namespaceName } = session;
  coordinator.dryRun((tx) => {
    for (const [at, command] of commands.entries()) {
      if (!switchesNamespace(command) && !changesNamespaceTree(command)) continue;
      session.within(tx, () => tryCommand(client, command));
      if (at >= first)
        predicted.set(at, [
          readExpectedNamespace(tx, session.namespaceName),
          ...requestedNamespaces(tx, command),
        ]);
    }
  });
  session.enterNamespace(namespaceName);
  return predicted;
}

function tryCommand(client: RespClient, { spec, args }: ParsedCommand): void {
  if (findClientCommandDenial(client, spec, args) !== undefined) return;
  try {
    void captureReply(client, (reply) => spec.handler(client, args, reply));
  } catch {
    // Ignore the error: a failing command leaves the namespaces unchanged, and reports its error
    // when EXEC runs it.
  }
}

function requestedNamespaces(
  tx: Transaction,
  command: ParsedCommand,
): ExpectedNamespaceResolution[] {
  try {
    return fullCommandName(command) === "namespace|use"
      ? [readExpectedNamespace(tx, String(command.args[1]))]
      : [];
  } catch {
    // The path is malformed, so the outcome does not depend on the tree.
    return [];
  }
}
