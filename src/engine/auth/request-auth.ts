/**
 * Authentication for protocols whose requests carry their credentials: HTTP and gRPC, with HTTP's
 * Basic scheme. A request without credentials runs as the user "default", if that user needs no
 * password.
 */
import { CronosError } from "../../base/errors.ts";
import { deniedResourceKind } from "./access-request.ts";
import type { AccessRequest, AccessDenial } from "./access-request.ts";
import { loginTokenFromHeader, userOfToken } from "./login-header.ts";
import { defaultUserName } from "./user-store.ts";
import type { Account, UserStore } from "./user-store.ts";

/** Parses a Basic `authorization` header. Returns undefined if it is malformed. */
function credentialsIn(header: string): { name: string; password: string } | undefined {
  const [, encoded = ""] = /^Basic +([A-Za-z0-9+/=]+) *$/i.exec(header) ?? [];
  // Names and passwords are binary strings (one character per byte) throughout engine/auth.
  const text = Buffer.from(encoded, "base64").toString("latin1");
  const colon = text.indexOf(":");
  return colon < 0 ? undefined : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Returns the user name in an `authorization` header, without verifying it. */
export function userNameInHeader(header: string | undefined): string {
  const token = loginTokenFromHeader(header);
  if (token !== undefined) return userOfToken(token);
  return header === undefined ? defaultUserName : (credentialsIn(header)?.name ?? "");
}

/**
 * Verifies the header's password and caches the result. Await this before calling
 * accountForHeader().
 */
export function preverifyHeaderPassword(
  users: UserStore,
  header: string | undefined,
  client: string,
): Promise<void> | undefined {
  const credentials = header === undefined ? undefined : credentialsIn(header);
  return credentials && users.verify(credentials.name, credentials.password, client);
}

/** Returns the account for an `authorization` header, or undefined if authentication fails. */
export function accountForHeader(
  users: UserStore,
  header: string | undefined,
): Account | undefined {
  if (header === undefined) {
    const { isOn, noPassword } = users.default.access.state;
    return isOn && noPassword ? users.default : undefined;
  }
  const token = loginTokenFromHeader(header);
  if (token !== undefined) return users.logins.find(token) && users.find(userOfToken(token));
  const credentials = credentialsIn(header);
  return credentials && users.authenticate(credentials.name, credentials.password);
}

/**
 * Returns the account for an `authorization` header, or throws UNAUTHENTICATED. `client` is the
 * address that is logged on failure.
 */
export function authenticateHeader(users: UserStore, header?: string, client?: string): Account {
  const account = accountForHeader(users, header);
  if (account !== undefined) return account;
  if (header === undefined) {
    throw new CronosError("UNAUTHENTICATED", "Authentication is required");
  }
  const name = userNameInHeader(header);
  users.logDenial(name, { reason: "auth", object: "AUTH" }, client);
  throw new CronosError(
    "UNAUTHENTICATED",
    "Invalid credentials: expected Basic with the name and password of an enabled user",
  );
}

/** Throws PERMISSION_DENIED unless the account's rules allow the request. */
export function requireAccess(account: Account, request: AccessRequest): void {
  const denial = account.access.denial(request);
  if (denial !== undefined) throwAccessDenied(account, denial, deniedResourceKind(denial, request));
}

/**
 * Logs the denial and throws PERMISSION_DENIED. `kind` is the message's word for the denied object.
 */
export function throwAccessDenied(account: Account, denial: AccessDenial, kind: string): never {
  account.refused(denial);
  const { reason, object, hint } = denial;
  const text = (latin1: string): string => Buffer.from(latin1, "latin1").toString("utf8");
  const advice = hint === undefined ? "" : `: ${text(hint)}`;
  throw new CronosError(
    "PERMISSION_DENIED",
    `User ${text(account.name)} may not use ${kind} ${text(object)}${advice}`,
    { details: { reason } },
  );
}
