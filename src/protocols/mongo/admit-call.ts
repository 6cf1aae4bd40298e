/** Applies the limits of the user and the database (engine/limits) to MongoDB commands. */
import type { LimitEnforcer } from "../../engine/limits/limits.ts";
import type { CommandCall, MongoCommand, OperationCall } from "./command.ts";

/** Commands that release resources, and are therefore never limited. */
const freeNames: ReadonlySet<string> = new Set(["killCursors", "endSessions", "killSessions"]);

/**
 * Returns whether a command is exempt from limits: handshakes, logins, pings, and commands that end
 * a transaction, cursor or session.
 */
export function isUnlimited({ name, operations, endsTransaction }: MongoCommand): boolean {
  return operations === "login" || endsTransaction === true || freeNames.has(name);
}

/** Counts a command against the limits. Throws LIMIT_EXCEEDED. */
export function admitCall(
  call: CommandCall,
  { command, operations }: { command: MongoCommand; operations: readonly OperationCall[] },
  limits: LimitEnforcer,
): void {
  if (isUnlimited(command)) return;
  const { account, isProxied: isGuest } = call.client;
  const slot = isGuest ? undefined : call.client.slot;
  // Take the databases from the operations, because bulkWrite is sent to "admin" but writes to
  // others.
  const named = new Set(operations.map(({ namespace }) => namespace));
  const place = { account, namespaces: named.size === 0 ? [call.args.database] : [...named] };
  const amounts = { requests: 1, bytes: call.args.bytes };
  // getMore is counted but never rejected. Drivers abandon a cursor after an error, so a long
  // result could never be read.
  if (command.name === "getMore") limits.charge(place, amounts);
  else limits.admit({ ...place, amounts, slot, batch: call.context.transaction });
}
