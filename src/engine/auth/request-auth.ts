/**
 * Authentication for protocols whose requests carry their credentials: HTTP and gRPC, with HTTP's
 * Basic scheme. A request without credentials runs as the user "default", if that user needs no
 * password.
 */
import { CronosError } from "../../base/errors.ts";
import { deniedKind } from "./access-request.ts";
import type { AccessRequest, Denial } from "./access-request.ts";
import { loginTokenIn, userOfToken } from "./login-header.ts";
import { defaultUser } from "./users.ts";
import type { Account, Users } from "./users.ts";

/** The name and password that an `authorization` holds; undefined: neither. */
function credentialsIn(header: string): { name: string; password: string } | undefined {
  const [, encoded = ""] = /^Basic +([A-Za-z0-9+/=]+) *$/i.exec(header) ?? [];
  // Names and passwords are binary, as everywhere in engine/auth: a character is a byte.
  const text = Buffer.from(encoded, "base64").toString("latin1");
  const colon = text.indexOf(":");
  return colon < 0 ? undefined : { name: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** The user name in this `authorization`. */
export function userNameIn(header: string | undefined): string {
  const token = loginTokenIn(header);
  if (token !== undefined) return userOfToken(token);
  return header === undefined ? defaultUser : (credentialsIn(header)?.name ?? "");
}

/** Finds out whether the password of an `authorization` is right: to be awaited first. */
export function verifyHeader(
  users: Users,
  header: string | undefined,
  client: string,
): Promise<void> | undefined {
  const credentials = header === undefined ? undefined : credentialsIn(header);
  return credentials && users.verify(credentials.name, credentials.password, client);
}

/** The account of this `authorization`; undefined: none that may log in. */
export function accountOf(users: Users, header: string | undefined): Account | undefined {
  if (header === undefined) {
    const { isOn, noPassword } = users.default.access.state;
    return isOn && noPassword ? users.default : undefined;
  }
  const token = loginTokenIn(header);
  if (token !== undefined) return users.logins.find(token) && users.find(userOfToken(token));
  const credentials = credentialsIn(header);
  return credentials && users.authenticate(credentials.name, credentials.password);
}

/**
 * The account of a request with this `authorization`, from the address `client`. Throws
 * UNAUTHENTICATED.
 */
export function authenticateHeader(users: Users, header?: string, client?: string): Account {
  const account = accountOf(users, header);
  if (account !== undefined) return account;
  if (header === undefined) {
    throw new CronosError("UNAUTHENTICATED", "Authentication is required");
  }
  const name = userNameIn(header);
  users.refused(name, { reason: "auth", object: "AUTH" }, client);
  throw new CronosError(
    "UNAUTHENTICATED",
    "Invalid credentials: expected Basic with the name and password of an enabled user",
  );
}

/** Throws PERMISSION_DENIED if the account may not do that. */
export function requireAccess(account: Account, request: AccessRequest): void {
  const denial = account.access.denial(request);
  if (denial !== undefined) refuseAccess(account, denial, deniedKind(denial, request));
}

/** Notes the denial and throws PERMISSION_DENIED, with its hint. `kind` names its object. */
export function refuseAccess(account: Account, denial: Denial, kind: string): never {
  account.refused(denial);
  const { reason, object, hint } = denial;
  const text = (latin1: string): string => Buffer.from(latin1, "latin1").toString("utf8");
  const way = hint === undefined ? "" : `: ${text(hint)}`;
  throw new CronosError(
    "PERMISSION_DENIED",
    `User ${text(account.name)} may not use ${kind} ${text(object)}${way}`,
    { details: { reason } },
  );
}
