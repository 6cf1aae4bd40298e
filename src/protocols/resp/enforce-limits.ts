/**
 * Checks commands against the limits of their user and namespace (engine/limits).
 *
 * A command that changes the state of a connection is never rejected. Otherwise the later commands
 * of a pipeline would run as another user, in another namespace or outside their transaction.
 */
import { isCronosError } from "../../base/errors.ts";
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { namespaceExistsInView } from "../../models/namespaces/namespaces.ts";
import type { CommandGroup, RespClient, ParsedCommand } from "./command.ts";
import { namespaceSelectedByCommand } from "./database-arguments.ts";
import { commandBehaviorInTransaction } from "./in-transaction.ts";
import { runWriteCommands } from "./workflows/workflow-command-names.ts";
import { jobArgumentsOfBatch } from "./workflows/batch-command.ts";
import { eventsOfRunOperation } from "../../engine/operations/run-operations.ts";
import { operationsByName } from "../../engine/operations/table.ts";

const freeGroups: ReadonlySet<CommandGroup> = new Set(["connection", "transactions", "session"]);
const freeNames: ReadonlySet<string> = new Set([
  "readonly",
  "readwrite",
  "asking",
  // INFO is exempt from limits: monitoring uses it, and clients send it to check that a new
  // connection is ready.
  "info",
  // Acknowledgements are exempt from limits, because rejecting one would only cause a redelivery.
  "xack",
  "EVENT.ACK",
  "EVENT.NACK",
  "EVENT.POSTPONE",
  "EVENT.EXTEND",
  ...Array.from(runWriteCommands).flatMap(([name, operation]) => {
    return operationsByName.get(`events.${operation}`)?.isUnlimited === true ? [name] : [];
  }),
  // These commands release resources.
  "unsubscribe",
  "punsubscribe",
  "sunsubscribe",
  "EVENT.UNSUBSCRIBE",
  "SERIES.UNSTREAM",
  "BUCKET.CLOSE",
]);

/**
 * For each client, the token under which the limits count a running script and its commands as one
 * batch.
 */
const batches = new WeakMap<RespClient, object>();

/**
 * Throws LIMIT_EXCEEDED if the command exceeds a limit. Commands queued by MULTI are admitted at
 * EXEC, as one batch.
 */
export function enforceCommandLimits(
  client: RespClient,
  limits: LimitEnforcer,
  command: ParsedCommand,
): void {
  const { queue, session, account, slot } = client;
  const { name } = command.spec;
  if (queue !== undefined && commandBehaviorInTransaction(name) !== "own") return;
  const { transaction } = session;
  const batch = transaction ?? queue ?? (command.spec.group === "scripting" ? {} : undefined);
  if (batch !== undefined) batches.set(client, batch);
  let current = session.namespaceName;
  let namespaces = [current];
  for (const each of queue !== undefined && name === "exec" ? queue.commands : [command]) {
    const used = namespaceSelectedByCommand(each, current);
    if (used !== undefined) {
      // Count the commands after SELECT or NAMESPACE USE against both the old and the new
      // namespace. In MULTI they run even if the switch fails, and an earlier command may create
      // the namespace.
      if (queue !== undefined && exists(session, used)) current = used;
      namespaces = [current, used];
    } else if (!freeGroups.has(each.spec.group) && !freeNames.has(each.spec.name)) {
      limits.admit({ account, namespaces, amounts: amountsOf(each), slot, batch });
    }
  }
}

/**
 * Admits a script's command in the same batch as the script. Otherwise the script itself could use
 * up the last request that a rate limit allows.
 */
export function enforceScriptCommandLimits(
  client: RespClient,
  command: ParsedCommand,
  run: object,
): void {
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

/** Counts the connection against the user who has just logged in. Throws LIMIT_EXCEEDED. */
export function enforceUserConnectionLimit({
  server: { limits },
  account,
  slot,
}: RespClient): void {
  if (limits?.isOn !== true) return;
  slot.leave();
  limits.admit({ account, amounts: {}, slot });
}

function exists(session: Session, namespace: string): boolean {
  try {
    return session.readApart((view) => namespaceExistsInView(view, namespace));
  } catch (error) {
    if (isCronosError(error) && error.kind === "request") return false;
    throw error;
  }
}

function amountsOf({ name, spec, args }: ParsedCommand) {
  const bytes = args.reduce((sum, arg) => sum + arg.length, name.length);
  return { requests: 1, bytes, events: eventsOf(spec.name, args) };
}

function eventsOf(name: string, args: readonly Buffer[]): number {
  if (name === "EVENT.PUBLISH" || name === "SCHEDULE.RUN") return 1;
  if (name === "EVENT.BATCH") return jobArgumentsOfBatch(args).length;
  return eventsOfRunOperation(runWriteCommands.get(name));
}
