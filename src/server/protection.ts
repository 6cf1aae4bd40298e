/**
 * Startup checks that prevent accidental access and accidental lockout. In particular, a missing
 * setting must not open a protected database without a password.
 *
 * A database is protected if its last server had a password for the default user in its settings;
 * that user's record stores this fact. A database that has users but never had such a password
 * stays open, with a warning, because programs and data directories of earlier versions rely on
 * that.
 *
 * The configured password takes precedence over the stored one, except in a takeover after a client
 * has replaced that very password.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { StoredUserState } from "../engine/auth/access.ts";
import { unrestrictedUserState } from "../engine/auth/access.ts";
import { adminAccessRequest } from "../engine/auth/admin-request.ts";
import { toBinaryString } from "../engine/auth/binary.ts";
import { passwordsDiffer } from "../engine/auth/logins.ts";
import { isSeriesOnlyUser } from "../engine/series/access/series-users.ts";
import type { Account, UserStore } from "../engine/auth/user-store.ts";
import { defaultUserName, isPasswordless } from "../engine/auth/user-store.ts";
import { formatListenAddress, isLoopback } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";

type Warn = (text: string) => void;

export interface PasswordProtection {
  /** Applies the default user's new password after a reload. */
  changePassword(password: string): void;
}

const changeUsers = adminAccessRequest("acl|setuser");

/**
 * Applies the settings to the users. Throws INVALID_ARGUMENT if a protected database would become
 * open.
 */
export async function applyPasswordSettings(
  users: UserStore,
  config: ServerConfig & { readonly isTakeover?: boolean | undefined },
  warn: Warn,
): Promise<PasswordProtection> {
  const { respPassword, isInsecure } = config;
  if (respPassword === undefined && !isInsecure) refuseToOpen(users);
  if (!isInsecure) users.publicAddress = publicAddressOf(config);
  await recordHadPassword(users, config).catch((error: unknown) => {
    const reason = toCronosError(error).message;
    warn(`Cannot record whether later starts require a password: ${reason}`);
  });
  const forgetReplaced = (password?: string): Promise<void> =>
    users.forgetReplacedPassword(password).catch((error: unknown) => {
      const reason = toCronosError(error).message;
      warn(`Cannot record that the password in the settings is valid again: ${reason}`);
    });
  let stopWarning: (() => void) | undefined;
  const requirePassword = (password: string): void => {
    stopWarning?.();
    users.requirePassword(password);
    // Rehashing can run in the background, because it changes only how the password is displayed.
    users.rehashPasswords(defaultUserName).catch(() => undefined);
    stopWarning = warnOfChangedPassword(users, password, warn);
  };
  const configured = respPassword === undefined ? undefined : toBinaryString(respPassword);
  // A removed password always returns, because this node may be reachable from other machines.
  if (config.isTakeover !== true || users.default.access.state.noPassword) await forgetReplaced();
  if (configured !== undefined && (await users.wasReplaced(configured))) {
    await warnOfOtherPassword(users, configured, warn);
    stopWarning = warnOfChangedPassword(users, configured, warn);
  } else if (configured !== undefined) {
    await warnOfStoredPassword(users, configured, warn);
    requirePassword(configured);
  }
  const changePassword = (password: string): void => {
    requirePassword(toBinaryString(password));
    void forgetReplaced(toBinaryString(password));
  };
  if (config.requiresAuth && isPasswordless(users.default)) {
    warn(
      "--auth-enabled protects only time series: every client of RESP, gRPC and the rest of HTTP " +
        "has all permissions there until CRONOS_REQUIREPASS sets a password",
    );
  }
  warnOfOpenDefault(users, config, warn);
  warnOfLockout(users, warn);
  return { changePassword };
}

/**
 * Applies the password like applyPasswordSettings(), but on a follower, which neither writes nor
 * warns.
 */
export async function applyFollowerPasswordSettings(
  users: UserStore,
  { respPassword, isInsecure }: ServerConfig,
): Promise<PasswordProtection> {
  if (respPassword === undefined && !isInsecure) refuseToOpen(users);
  let configured = respPassword === undefined ? undefined : toBinaryString(respPassword);
  const replaced = (): string | undefined => users.default.access.state.replacedPassword;
  const requireUnlessReplaced = async (): Promise<void> => {
    const password = configured;
    const hash = replaced();
    if (password === undefined) return;
    if (hash !== undefined && (await users.wasReplaced(password))) return;
    if (password === configured && hash === replaced()) users.requirePassword(password);
  };
  // The store switches to the stored password as soon as any configured password is replaced,
  // because checking which one takes time.
  users.onChange(({ account, before }) => {
    if (account === users.default && before.replacedPassword !== replaced())
      requireUnlessReplaced().catch(() => undefined);
  });
  await requireUnlessReplaced();
  return {
    changePassword: (password) => users.requirePassword((configured = toBinaryString(password))),
  };
}

function publicAddressOf({ resp, http, grpc, mongo, admin }: ServerConfig): string | undefined {
  const found = [resp, http, grpc, mongo, admin].find((each) => each && !isLoopback(each.host));
  return found && formatListenAddress(found);
}

function refuseToOpen(users: UserStore): void {
  if (!isPasswordless(users.default) || users.default.access.state.hadPassword !== true) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    "Refused to open this database without a password: it had a password until now. Set one for " +
      "the user default with CRONOS_REQUIREPASS, or allow it with --insecure",
  );
}

/** Warns if the database has users while clients without a password still have all permissions. */
function warnOfOpenDefault(users: UserStore, { requiresAuth }: ServerConfig, warn: Warn): void {
  const { access } = users.default;
  if (!isPasswordless(users.default) || !access.isAdministrator) return;
  const others = users.all.filter(({ name, access: { state } }) => {
    return name !== defaultUserName && !(requiresAuth && isSeriesOnlyUser(state));
  });
  if (others.length === 0) return;
  warn(
    `This database has ${others.length} users, but clients without a password have all ` +
      "permissions: set one for the user default with CRONOS_REQUIREPASS",
  );
}

/** Stores, for the next start, whether there was a password. */
function recordHadPassword(users: UserStore, { respPassword }: ServerConfig): Promise<void> {
  const hadPassword = respPassword !== undefined;
  return users.update(defaultUserName, (state: StoredUserState = unrestrictedUserState) => {
    return (state.hadPassword === true) === hadPassword ? state : { ...state, hadPassword };
  });
}

/** Warns if the settings override a password from ACL SETUSER or `cronosdb reset-password`. */
async function warnOfStoredPassword(users: UserStore, password: string, warn: Warn): Promise<void> {
  const { passwords } = users.default.access.state;
  if (passwords.length === 0 || (await users.hasOnlyPassword(defaultUserName, password))) return;
  warn(
    "The password of the user default is the one in the settings (CRONOS_REQUIREPASS), not the " +
      "different one stored in the database. To use the stored one, remove the setting",
  );
}

/**
 * Warns whenever the default user's password is changed, since a restart would revert the change.
 */
function warnOfChangedPassword(users: UserStore, password: string, warn: Warn): () => void {
  return users.onChange(({ account, before }) => {
    if (account !== users.default || !passwordsDiffer(before, account.access.state)) return;
    warnOfOtherPassword(users, password, warn).catch((error: unknown) => {
      warn(toCronosError(error).message);
    });
  });
}

async function warnOfOtherPassword(users: UserStore, password: string, warn: Warn): Promise<void> {
  if (await users.hasOnlyPassword(defaultUserName, password)) return;
  warn(
    "The password of the user default was changed, but the settings have another one, which " +
      "is valid again after a restart: change CRONOS_REQUIREPASS, too",
  );
}

/** Warns if no user can manage users any more. The check runs now and after each change. */
function warnOfLockout(users: UserStore, warn: Warn): void {
  let isLocked = false;
  let administrator: Account | undefined;
  const check = (): void => {
    // A deleted account has no permissions.
    if (administrator !== undefined && mayChangeUsers(administrator)) return;
    const wasLocked = isLocked;
    administrator = users.all.find(mayChangeUsers);
    isLocked = administrator === undefined;
    if (!isLocked || wasLocked) return;
    warn(
      "No user can log in and change users any more. To regain access, stop the server and run " +
        "`cronosdb reset-password` on its data directory",
    );
  };
  check();
  users.onChanges(check);
}

function mayChangeUsers({ access }: Account): boolean {
  const { isOn, noPassword, passwords } = access.state;
  const canLogIn = isOn && (noPassword || passwords.length > 0);
  return canLogIn && access.denial(changeUsers) === undefined;
}
