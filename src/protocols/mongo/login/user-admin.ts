/**
 * Enforces the per-database role userAdmin. Users belong to the whole server, so a userAdmin may
 * only grant and revoke roles in its own databases, and only change users who have no permissions
 * elsewhere.
 */
import type { AccessState } from "../../../engine/auth/access.ts";
import { usersRule } from "../../../engine/auth/roles.ts";
import type { Role } from "../../../engine/auth/roles.ts";
import { checkAccess, onServer, withAction } from "../access.ts";
import type { Call, Decode } from "../command.ts";
import { hasOnlyRoles, rolesOf } from "./roles.ts";

function administers({ client }: Call, database: string): boolean {
  const { roles = [] } = client.account.access.state;
  return roles.some((role) => role.name === "userAdmin" && role.database === database);
}

/**
 * Declares a command that requires the Redis command `command` or the role userAdmin.
 * checkDatabases() and checkUser() then restrict a userAdmin further.
 */
export function onUsers(command: string): Decode {
  return (call) => onServer(command)(call).map((each) => withAction(each, { rules: [usersRule] }));
}

/** Throws Unauthorized unless the caller administers the users of all of these databases. */
export function checkDatabases(call: Call, places: readonly Pick<Role, "database">[]): void {
  if (places.every(({ database }) => administers(call, database))) return;
  checkAccess(call, call.args.name, onServer("acl|setuser")(call));
}

/** Returns whether all permissions of a user are roles in databases that the caller administers. */
export function isAdministered(call: Call, state: AccessState): boolean {
  const roles = rolesOf(state);
  const isPlain = hasOnlyRoles(state) && state.series === undefined && state.channels.length === 0;
  return isPlain && roles.length > 0 && roles.every(({ database }) => administers(call, database));
}

/** Throws Unauthorized unless the caller may run `command` on this user. */
export function checkUser(call: Call, state: AccessState, command: string): void {
  if (!isAdministered(call, state)) checkAccess(call, call.args.name, onServer(command)(call));
}
