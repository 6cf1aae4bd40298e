/**
 * Checks at startup that prevent accidental access, and accidental lockout: a database that was
 * protected is not opened without a password because a setting is missing.
 *
 * A database was protected if the last server had a password for the default user in its settings,
 * which is noted with that user. One that has users but was always open stays so, with a warning:
 * programs and directories of earlier versions rely on it.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { AccessState } from "../engine/auth/access.ts";
import { everything } from "../engine/auth/access.ts";
import { adminRequest } from "../engine/auth/admin-request.ts";
import { binary } from "../engine/auth/binary.ts";
import { hasOtherPasswords } from "../engine/auth/logins.ts";
import { isOfSeriesAlone } from "../engine/series/access/series-users.ts";
import type { Account, Users } from "../engine/auth/users.ts";
import { defaultUser, isOpen } from "../engine/auth/users.ts";
import { formatListenAddress, isLoopback } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";

type Warn = (text: string) => void;

export interface Protection {
  /** The settings have another password for the default user now. */
  changePassword(password: string): void;
}

const changeUsers = adminRequest("acl|setuser");

/**
 * Applies the settings to the users. Throws INVALID_ARGUMENT if a protected database would become
 * open.
 */
export async function protect(users: Users, config: ServerConfig, warn: Warn): Promise<Protection> {
  const { respPassword, isInsecure } = config;
  if (respPassword === undefined && !isInsecure) refuseToOpen(users);
  if (!isInsecure) users.publicAddress = publicAddressOf(config);
  await notePassword(users, config).catch((error: unknown) => {
    const reason = toCronosError(error).message;
    warn(`Cannot record whether later starts require a password: ${reason}`);
  });
  let stopWarning: (() => void) | undefined;
  const changePassword = (password: string): void => {
    stopWarning?.();
    users.requirePassword(binary(password));
    // In the background: it changes only how the password is shown.
    users.renewPasswords(defaultUser).catch(() => undefined);
    stopWarning = warnOfChangedPassword(users, binary(password), warn);
  };
  if (respPassword !== undefined) {
    await warnOfStoredPassword(users, binary(respPassword), warn);
    changePassword(respPassword);
  }
  if (config.requiresAuth && isOpen(users.default)) {
    warn(
      "--auth-enabled protects only time series: every client of RESP, gRPC and the rest of HTTP " +
        "has all permissions there until CRONOS_REQUIREPASS sets a password",
    );
  }
  warnOfOpenDefault(users, config, warn);
  warnOfLockout(users, warn);
  return { changePassword };
}

/** The same on a node that follows, which stores nothing: the node that leads warns. */
export function protectFollower(users: Users, config: ServerConfig): Protection {
  const changePassword = (password: string): void => users.requirePassword(binary(password));
  if (config.respPassword !== undefined) changePassword(config.respPassword);
  else if (!config.isInsecure) refuseToOpen(users);
  return { changePassword };
}

function publicAddressOf({ resp, http, grpc, mongo, admin }: ServerConfig): string | undefined {
  const found = [resp, http, grpc, mongo, admin].find((each) => each && !isLoopback(each.host));
  return found && formatListenAddress(found);
}

function refuseToOpen(users: Users): void {
  if (!isOpen(users.default) || users.default.access.state.hadPassword !== true) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Refused to open this database without a password: it had a password until now. Set one for " +
      "the user default with CRONOS_REQUIREPASS, or allow it with --insecure",
  );
}

/** Users of RESP who have passwords, though every client may do everything without one. */
function warnOfOpenDefault(users: Users, { requiresAuth }: ServerConfig, warn: Warn): void {
  const { access } = users.default;
  if (!isOpen(users.default) || !access.isAdministrator) return;
  const others = users.all.filter(({ name, access: { state } }) => {
    return name !== defaultUser && !(requiresAuth && isOfSeriesAlone(state));
  });
  if (others.length === 0) return;
  warn(
    `This database has ${others.length} users, but clients without a password have all ` +
      "permissions: set one for the user default with CRONOS_REQUIREPASS",
  );
}

/** Stores, for the next start, whether there was a password. */
function notePassword(users: Users, { respPassword }: ServerConfig): Promise<void> {
  const hadPassword = respPassword !== undefined;
  return users.update(defaultUser, (state: AccessState = everything) => {
    return (state.hadPassword === true) === hadPassword ? state : { ...state, hadPassword };
  });
}

/** A password that was set with ACL SETUSER or `cronosdb reset-password` is not in effect. */
async function warnOfStoredPassword(users: Users, password: string, warn: Warn): Promise<void> {
  const { passwords } = users.default.access.state;
  if (passwords.length === 0 || (await users.hasOnly(defaultUser, password))) return;
  warn(
    "The password of the user default is the one in the settings (CRONOS_REQUIREPASS), not the " +
      "different one stored in the database. To use the stored one, remove the setting",
  );
}

/** The next start brings the password of the settings back. */
function warnOfChangedPassword(users: Users, password: string, warn: Warn): () => void {
  return users.onChange(({ account, before }) => {
    if (account !== users.default || !hasOtherPasswords(before, account.access.state)) return;
    const look = async (): Promise<void> => {
      if (await users.hasOnly(defaultUser, password)) return;
      warn(
        "The password of the user default was changed, but the settings have another one, which " +
          "is valid again after a restart: change CRONOS_REQUIREPASS, too",
      );
    };
    look().catch((error: unknown) => warn(toCronosError(error).message));
  });
}

/** Warns when nobody is left who may change users, now and after each change. */
function warnOfLockout(users: Users, warn: Warn): void {
  let isLocked = false;
  const look = (): void => {
    const wasLocked = isLocked;
    isLocked = !users.some(mayChangeUsers);
    if (!isLocked || wasLocked) return;
    warn(
      "No user can log in and change users any more. To regain access, stop the server and run " +
        "`cronosdb reset-password` on its data directory",
    );
  };
  look();
  users.onChange(look);
}

function mayChangeUsers({ access }: Account): boolean {
  const { isOn, noPassword, passwords } = access.state;
  const canLogIn = isOn && (noPassword || passwords.length > 0);
  return canLogIn && access.denial(changeUsers) === undefined;
}
