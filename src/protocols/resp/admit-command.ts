/**
 * Commands and the limits of their user and namespace (engine/limits).
 *
 * A command that sets the state of a connection is never refused: those behind it in a pipeline
 * would run as another user, in another namespace or outside of their transaction.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Limits } from "../../engine/limits/limits.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { namespaceExistsIn } from "../../models/namespaces/namespaces.ts";
import type { CommandGroup, RespClient, SentCommand } from "./command.ts";
import { selectedNamespace } from "./database-arguments.ts";
import { transactionRole } from "./in-transaction.ts";

const freeGroups: ReadonlySet<CommandGroup> = new Set(["connection", "transactions", "session"]);
const freeNames: ReadonlySet<string> = new Set([
  "readonly",
  "readwrite",
  "asking",
  // Monitoring, and what clients ask before they call a connection ready.
  "info",
  // Without its answer an event would only come again.
  "EVENT.ACK",
  "EVENT.NACK",
  "EVENT.POSTPONE",
  "EVENT.EXTEND",
  // What ends the use of something.
  "unsubscribe",
  "punsubscribe",
  "sunsubscribe",
  "EVENT.UNSUBSCRIBE",
  "SERIES.UNSTREAM",
  "BUCKET.CLOSE",
]);

/** What the commands of a client's running script are admitted with. */
const batches = new WeakMap<RespClient, object>();

/** Throws LIMIT_EXCEEDED. What MULTI queues is admitted at EXEC, as one batch. */
export function admitCommand(client: RespClient, limits: Limits, command: SentCommand): void {
  const { queue, session, account, slot } = client;
  const { name } = command.spec;
  if (queue !== undefined && transactionRole(name) !== "own") return;
  const { transaction } = session;
  const batch = transaction ?? queue ?? (command.spec.group === "scripting" ? {} : undefined);
  if (batch !== undefined) batches.set(client, batch);
  let current = session.namespaceName;
  let namespaces = [current];
  for (const each of queue !== undefined && name === "exec" ? queue.commands : [command]) {
    const used = selectedNamespace(each, current);
    if (used !== undefined) {
      // In MULTI the commands behind it run, whether it fails or its namespace is made before it.
      if (queue !== undefined && exists(session, used)) current = used;
      namespaces = [current, used];
    } else if (!freeGroups.has(each.spec.group) && !freeNames.has(each.spec.name)) {
      limits.admit({ account, namespaces, amounts: amountsOf(each), slot, batch });
    }
  }
}

/** In one batch with its script, which could otherwise take the last request of a rate. */
export function admitInScript(client: RespClient, command: SentCommand, run: object): void {
  const {
    account,
    session,
    server: {
      engine: { limits },
    },
  } = client;
  if (limits?.isOn !== true) return;
  if (freeGroups.has(command.spec.group) || freeNames.has(command.spec.name)) return;
  const namespaces = [session.namespaceName];
  const batch = batches.get(client) ?? run;
  limits.admit({ account, namespaces, amounts: amountsOf(command), batch });
}

/** Counts the connection for the user that it has become. Throws LIMIT_EXCEEDED. */
export function admitLogin({ server: { limits }, account, slot }: RespClient): void {
  if (limits?.isOn !== true) return;
  slot.leave();
  limits.admit({ account, amounts: {}, slot });
}

function exists(session: Session, namespace: string): boolean {
  try {
    return session.readApart((view) => namespaceExistsIn(view, namespace));
  } catch (error) {
    if (isCronosError(error) && error.kind === "request") return false;
    throw error;
  }
}

function amountsOf({ name, spec, args }: SentCommand) {
  const bytes = args.reduce((sum, arg) => sum + arg.length, name.length);
  return { requests: 1, bytes, events: spec.name === "EVENT.PUBLISH" ? 1 : 0 };
}
