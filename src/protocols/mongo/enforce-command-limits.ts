/** Applies the limits of the user and the database (engine/limits) to MongoDB commands. */
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { CommandCall, MongoCommand, ScopedOperation } from "./command.ts";

/** Commands that release resources, and are therefore never limited. */
const limitExemptCommands: ReadonlySet<string> = new Set([
  "killCursors",
  "endSessions",
  "killSessions",
]);

/**
 * Returns whether a command is exempt from limits: handshakes, logins, pings, and commands that end
 * a transaction, cursor or session.
 */
export function isExemptFromLimits({ name, operations, endsTransaction }: MongoCommand): boolean {
  return operations === "login" || endsTransaction === true || limitExemptCommands.has(name);
}

/** Counts a command against the limits. Throws LIMIT_EXCEEDED. */
export function enforceCommandLimits(
  call: CommandCall,
  { command, operations }: { command: MongoCommand; operations: readonly ScopedOperation[] },
  limits: LimitEnforcer,
): void {
  if (isExemptFromLimits(command)) return;
  const { account, isProxied: isGuest } = call.client;
  const slot = isGuest ? undefined : call.client.slot;
  // Take the databases from the operations, because bulkWrite is sent to "admin" but writes to
  // others.
  const named = new Set(operations.map(({ namespace }) => namespace));
  const limitScope = { account, namespaces: named.size === 0 ? [call.args.database] : [...named] };
  const amounts = { requests: 1, bytes: call.args.bytes };
  // getMore is counted but never rejected. Drivers abandon a cursor after an error, so a long
  // result could never be read.
  if (command.name === "getMore") limits.charge(limitScope, amounts);
  else limits.admit({ ...limitScope, amounts, slot, batch: call.context.transaction });
}
