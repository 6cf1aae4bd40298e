/** Resets a user's password in a stopped database, for `cronosdb reset-password`. */
import { CronosError } from "../../base/errors.ts";
import { unrestrictedUserState } from "../../engine/auth/access.ts";
import type { StoredUserState } from "../../engine/auth/access.ts";
import { toBinaryString } from "../../engine/auth/binary.ts";
import { toSuppliedPassword } from "../../engine/auth/rules.ts";
import { defaultUserName } from "../../engine/auth/user-store.ts";
import { open } from "../../engine/open/open.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import { RealDisk } from "../../ports/real-disk.ts";

const DIGITS = 32;
/** The maximum password size, chosen to fit into HTTP and gRPC headers and into AUTH. */
const PASSWORD_BYTES_MAX = 4096;

export interface ResetPasswordOptions {
  readonly user: string;
  /** The new password as a binary string. If omitted, a password is generated. */
  readonly password?: string | undefined;
  readonly warn: (message: string) => void;
}

/**
 * Enables the user, replaces all its passwords with the new one, and returns that password. The
 * default user also regains all permissions. Rejects with NOT_FOUND if the database or user does
 * not exist.
 */
export async function resetUserPassword(
  dataDir: string,
  { user, password: given, warn }: ResetPasswordOptions,
): Promise<string> {
  const requestedPassword = given === undefined ? undefined : checkedPassword(given);
  const disk = new RealDisk();
  // For a cluster node's directory, let open() throw its error, which explains what to do.
  const isNode = await disk.exists(`${dataDir}/node`);
  if (!isNode && (await findLogDirectory(disk, dataDir)) === undefined) {
    throw new CronosError("NOT_FOUND", `No database in ${dataDir}`, { details: { dataDir } });
  }
  const engine = await open(dataDir, { warn, isShard: true });
  const { users } = engine;
  try {
    const password = requestedPassword ?? users.makePassword(DIGITS);
    const name = toBinaryString(user);
    if (name === defaultUserName && users.default.access.state.hadPassword === true) {
      warn(
        "The last server on this directory had a password in its settings (CRONOS_REQUIREPASS). " +
          "It takes precedence over the new one: change or remove it before the next start",
      );
    }
    const change = (before: StoredUserState | undefined): StoredUserState => {
      if (before === undefined) throw new CronosError("NOT_FOUND", `There is no user ${user}`);
      const rules = name === defaultUserName ? unrestrictedUserState : {};
      const passwords = [toSuppliedPassword(password).sha256];
      return { ...before, ...rules, isOn: true, noPassword: false, passwords };
    };
    await users.update(name, change, [toSuppliedPassword(password)]);
    return password;
  } finally {
    await engine.close();
  }
}

/**
 * Returns the password without a byte-order mark. Throws INVALID_ARGUMENT if clients could not log
 * in with it.
 */
function checkedPassword(given: string): string {
  if (given.length > PASSWORD_BYTES_MAX) {
    const most = `at most ${PASSWORD_BYTES_MAX} bytes`;
    const text = `The password must have ${most}: got ${given.length}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  let text: string;
  try {
    text = new TextDecoder("utf-8", { fatal: true }).decode(Buffer.from(given, "latin1"));
  } catch {
    throw new CronosError("INVALID_ARGUMENT", "The password must be text in UTF-8");
  }
  if (!/\p{Cc}/u.test(text) && text !== "") return toBinaryString(text);
  throw new CronosError("INVALID_ARGUMENT", "The password must be text without control characters");
}
