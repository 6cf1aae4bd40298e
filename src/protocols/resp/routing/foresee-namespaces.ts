/**
 * A MULTI that changes the tree of namespaces and then uses it. The change is made when the meta
 * shard commits, but the other shards do their part before. So it is tried out on the copy of the
 * tree that each process has, and the commit fails if it comes out otherwise.
 */
import { namespaceIn } from "../../../engine/keys/assumed-namespace.ts";
import type { AssumedNamespace } from "../../../engine/keys/assumed-namespace.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { accessDenial } from "../access.ts";
import type { RespClient, SentCommand } from "../command.ts";
import type { Parts } from "./parts.ts";
import { nameOf, placeOf } from "./places.ts";
import { replyOf } from "./run-here.ts";
import { changesEvents } from "./topic-places.ts";

/** What is true behind a command: of the client's namespace, and of one that it has asked for. */
export type Foreseen = readonly [current: AssumedNamespace, ...asked: AssumedNamespace[]];

export function changesTree(command: SentCommand): boolean {
  return /^namespace\|(?:create|move|remove)$/.test(nameOf(command));
}

export function isUse(command: SentCommand): boolean {
  return nameOf(command) === "namespace|use" || command.spec.name === "select";
}

/** By place in the queue, for the first change and each change or NAMESPACE USE behind it. */
export function foreseeNamespaces(
  { client, coordinator }: Parts,
  commands: readonly SentCommand[],
): ReadonlyMap<number, Foreseen> {
  const foreseen = new Map<number, Foreseen>();
  const first = commands.findIndex(changesTree);
  const isAffected = (each: SentCommand) => {
    return isUse(each) || changesEvents(each) || /^(?:key|map)/.test(placeOf(each));
  };
  if (first < 0 || !commands.slice(first).some(isAffected)) return foreseen;
  const { session } = client;
  const { namespaceName } = session;
  coordinator.tryOut((tx) => {
    for (const [at, command] of commands.entries()) {
      if (!isUse(command) && !changesTree(command)) continue;
      session.within(tx, () => tryCommand(client, command));
      if (at >= first)
        foreseen.set(at, [namespaceIn(tx, session.namespaceName), ...asked(tx, command)]);
    }
  });
  session.enterNamespace(namespaceName);
  return foreseen;
}

function tryCommand(client: RespClient, { spec, args }: SentCommand): void {
  if (accessDenial(client, spec, args) !== undefined) return;
  try {
    void replyOf(client, (reply) => spec.handler(client, args, reply));
  } catch {
    // It has changed nothing, and says why when it runs.
  }
}

function asked(tx: Transaction, command: SentCommand): AssumedNamespace[] {
  try {
    return nameOf(command) === "namespace|use" ? [namespaceIn(tx, String(command.args[1]))] : [];
  } catch {
    // That is no path, whatever the tree is.
    return [];
  }
}
