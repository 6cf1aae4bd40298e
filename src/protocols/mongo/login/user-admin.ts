/**
 * Enforces the per-database role userAdmin. Users belong to the whole server, so a userAdmin may
 * only grant and revoke roles in its own databases, and only change users who have no permissions
 * elsewhere.
 */
import type { StoredUserState } from "../../../engine/auth/access.ts";
import { allowUserManagementRule } from "../../../engine/auth/roles.ts";
import type { Role } from "../../../engine/auth/roles.ts";
import { checkAccess, declareAdminOperation, extendFirstAccessRequest } from "../access.ts";
import type { CommandCall, CommandOperationsResolver } from "../command.ts";
import { rolesCoverAllAclRules, rolesOfUser } from "./roles.ts";

function administers({ client }: CommandCall, database: string): boolean {
  const { roles = [] } = client.account.access.state;
  return roles.some((role) => role.name === "userAdmin" && role.database === database);
}

/**
 * Declares a command that requires the Redis command `command` or the role userAdmin.
 * requireUserAdminOnDatabases() and checkMayManageUser() then restrict a userAdmin further.
 */
export function userAdminAccessRequirement(command: string): CommandOperationsResolver {
  return (call) =>
    declareAdminOperation(command)(call).map((each) =>
      extendFirstAccessRequest(each, { rules: [allowUserManagementRule] }),
    );
}

/** Throws Unauthorized unless the caller administers the users of all of these databases. */
export function requireUserAdminOnDatabases(
  call: CommandCall,
  scopes: readonly Pick<Role, "database">[],
): void {
  if (scopes.every(({ database }) => administers(call, database))) return;
  checkAccess(call, call.args.name, declareAdminOperation("acl|setuser")(call));
}

/** Returns whether all permissions of a user are roles in databases that the caller administers. */
export function callerAdministersUser(call: CommandCall, state: StoredUserState): boolean {
  const roles = rolesOfUser(state);
  const isPlain =
    rolesCoverAllAclRules(state) && state.series === undefined && state.channels.length === 0;
  return isPlain && roles.length > 0 && roles.every(({ database }) => administers(call, database));
}

/** Throws Unauthorized unless the caller may run `command` on this user. */
export function checkMayManageUser(
  call: CommandCall,
  state: StoredUserState,
  command: string,
): void {
  if (!callerAdministersUser(call, state))
    checkAccess(call, call.args.name, declareAdminOperation(command)(call));
}
