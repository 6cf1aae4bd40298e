/**
 * Supports a MULTI that changes the namespace tree and then uses it. The change takes effect when
 * the meta shard commits, but the other shards run their commands before that. So the outcome is
 * predicted on this process's replica of the tree, and the commit fails if the prediction was
 * wrong.
 */
import { readExpectedNamespace } from "../../../engine/keys/expected-namespace.ts";
import type { ExpectedNamespaceResolution } from "../../../engine/keys/expected-namespace.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { accessDenial } from "../access.ts";
import type { RespClient, SentCommand } from "../command.ts";
import type { RoutingContext } from "./routing-context.ts";
import { fullCommandName, routeOfCommand } from "./command-routes.ts";
import { captureReply } from "./run-locally.ts";
import { changesEvents } from "./topic-routes.ts";

/**
 * The predicted state, after a command, of the current namespace and of any requested namespace.
 */
export type PredictedNamespaces = readonly [
  current: ExpectedNamespaceResolution,
  ...asked: ExpectedNamespaceResolution[],
];

export function changesNamespaceTree(command: SentCommand): boolean {
  return /^namespace\|(?:create|move|remove)$/.test(fullCommandName(command));
}

export function switchesNamespace(command: SentCommand): boolean {
  return fullCommandName(command) === "namespace|use" || command.spec.name === "select";
}

/**
 * Predicts the namespaces after each tree change and each later namespace switch, by queue index.
 */
export function predictNamespaces(
  { client, coordinator }: RoutingContext,
  commands: readonly SentCommand[],
): ReadonlyMap<number, PredictedNamespaces> {
  const foreseen = new Map<number, PredictedNamespaces>();
  const first = commands.findIndex(changesNamespaceTree);
  const isAffected = (each: SentCommand) => {
    return (
      switchesNamespace(each) || changesEvents(each) || /^(?:key|map)/.test(routeOfCommand(each))
    );
  };
  if (first < 0 || !commands.slice(first).some(isAffected)) return foreseen;
  const { session } = client;
  const { namespaceName } = session;
  coordinator.dryRun((tx) => {
    for (const [at, command] of commands.entries()) {
      if (!switchesNamespace(command) && !changesNamespaceTree(command)) continue;
      session.within(tx, () => tryCommand(client, command));
      if (at >= first)
        foreseen.set(at, [readExpectedNamespace(tx, session.namespaceName), ...asked(tx, command)]);
    }
  });
  session.enterNamespace(namespaceName);
  return foreseen;
}

function tryCommand(client: RespClient, { spec, args }: SentCommand): void {
  if (accessDenial(client, spec, args) !== undefined) return;
  try {
    void captureReply(client, (reply) => spec.handler(client, args, reply));
  } catch {
    // Ignore the error: a failing command leaves the namespaces unchanged, and reports its error
    // when EXEC runs it.
  }
}

function asked(tx: Transaction, command: SentCommand): ExpectedNamespaceResolution[] {
  try {
    return fullCommandName(command) === "namespace|use"
      ? [readExpectedNamespace(tx, String(command.args[1]))]
      : [];
  } catch {
    // The path is malformed, so the outcome does not depend on the tree.
    return [];
  }
}
