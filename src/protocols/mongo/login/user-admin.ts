/**
 * Enforces the per-database role userAdmin. Users belong to the whole server, so a userAdmin may
 * only grant and revoke roles in its own databases, and only change users who have no permissions
 * elsewhere.
 */
import type { StoredUserState } from "../../../engine/auth/access.ts";
import { allowUserManagementRule } from "../../../engine/auth/roles.ts";
import type { Role } from "../../../engine/auth/roles.ts";
import { checkAccess, serverOperation, withAccessDetails } from "../access.ts";
import type { CommandCall, OperationsOfCall } from "../command.ts";
import { hasOnlyRoles, rolesOf } from "./roles.ts";

function administers({ client }: CommandCall, database: string): boolean {
  const { roles = [] } = client.account.access.state;
  return roles.some((role) => role.name === "userAdmin" && role.database === database);
}

/**
 * Declares a command that requires the Redis command `command` or the role userAdmin.
 * requireUserAdminOf() and checkMayManageUser() then restrict a userAdmin further.
 */
export function userAdminOperation(command: string): OperationsOfCall {
  return (call) =>
    serverOperation(command)(call).map((each) =>
      withAccessDetails(each, { rules: [allowUserManagementRule] }),
    );
}

/** Throws Unauthorized unless the caller administers the users of all of these databases. */
export function requireUserAdminOf(
  call: CommandCall,
  places: readonly Pick<Role, "database">[],
): void {
  if (places.every(({ database }) => administers(call, database))) return;
  checkAccess(call, call.args.name, serverOperation("acl|setuser")(call));
}

/** Returns whether all permissions of a user are roles in databases that the caller administers. */
export function isManagedByCaller(call: CommandCall, state: StoredUserState): boolean {
  const roles = rolesOf(state);
  const isPlain = hasOnlyRoles(state) && state.series === undefined && state.channels.length === 0;
  return isPlain && roles.length > 0 && roles.every(({ database }) => administers(call, database));
}

/** Throws Unauthorized unless the caller may run `command` on this user. */
export function checkMayManageUser(
  call: CommandCall,
  state: StoredUserState,
  command: string,
): void {
  if (!isManagedByCaller(call, state))
    checkAccess(call, call.args.name, serverOperation(command)(call));
}
