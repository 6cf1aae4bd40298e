/**
 * Copies the users of a running InfluxDB 1.x with their grants. Passwords cannot be read, so each
 * user gets a random password that is never shown. Existing users are left unchanged.
 */
import { randomBytes } from "node:crypto";
import { isCronosError } from "../../base/errors.ts";
import { runInfluxQuery, quoteInfluxIdentifier, queryRows } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

export interface UserCopyOptions {
  readonly from: TransferHttpClient;
  readonly to: TransferHttpClient;
  /** The databases that were copied. Grants on other databases are skipped. */
  readonly databases: readonly string[];
  /**
   * If false, only users with a grant on a copied database are created, and none as an
   * administrator.
   */
  readonly isWholeServer: boolean;
  readonly isDryRun: boolean;
  /** True in a dry run whose target is unreachable. */
  readonly isAbsent: boolean;
}

export async function copyUsers(
  copy: UserCopyOptions,
  tally: TransferProgressTracker,
): Promise<void> {
  try {
    await copyEach(copy, tally);
  } catch (error) {
    if (!isCronosError(error, "PERMISSION_DENIED")) throw error;
    tally.refuse("Users", `only administrators read and create them: ${error.message}`);
  }
}

async function copyEach(copy: UserCopyOptions, tally: TransferProgressTracker): Promise<void> {
  const { from, to, isWholeServer, isDryRun, isAbsent } = copy;
  const users = await queryRows(from, "SHOW USERS");
  if (users.length === 0) return;
  const known = new Set(isAbsent ? [] : (await queryRows(to, "SHOW USERS")).map(([name]) => name));
  const created: string[] = [];
  for (const [name = "", isAdmin] of users) {
    const user = quoteInfluxIdentifier(name);
    const grants = await grantsOf(copy, user);
    if (!isWholeServer && grants.length === 0) continue;
    if (known.has(name)) {
      tally.note(`User ${name} is there already, and stays as it is`);
      continue;
    }
    const rights = isWholeServer && isAdmin === "true" ? " WITH ALL PRIVILEGES" : "";
    const create = `CREATE USER ${user} WITH PASSWORD '${randomBytes(32).toString("hex")}'`;
    try {
      // Send the user and its grants in one request, so that an interruption cannot leave a user
      // without grants. The request stops at the first error.
      if (!isDryRun) await runInfluxQuery(to, [create + rights, ...grants].join("; "));
      created.push(user);
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
      tally.refuse(`User ${name}`, error.message);
    }
  }
  if (created.length === 0) return;
  const are = isDryRun ? "would be" : "were";
  tally.note(`Users ${are} created with their grants. To log in, each needs a new password:`);
  for (const user of created) tally.note(`  SET PASSWORD FOR ${user} = '…'`);
}

async function grantsOf({ from, databases }: UserCopyOptions, user: string): Promise<string[]> {
  const grants = await queryRows(from, `SHOW GRANTS FOR ${user}`);
  return grants.flatMap(([database = "", privilege = ""]) => {
    if (privilege === "NO PRIVILEGES" || !databases.includes(database)) return [];
    return [`GRANT ${privilege} ON ${quoteInfluxIdentifier(database)} TO ${user}`];
  });
}
