/**
 * Implements rolesInfo, and rejects the commands for user-defined roles, which are not supported.
 */
import { bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { roleNamesOf } from "../../../engine/auth/roles.ts";
import type { Role } from "../../../engine/auth/roles.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall, CommandDefinition, CommandDefinitions } from "../command.ts";
import { describeRole, parseRole } from "../login/roles.ts";
import { userAdminAccessRequirement } from "../login/user-admin.ts";

function requestedRoles({ args }: CommandCall): readonly Role[] {
  const wanted = args.value(args.name) ?? null;
  if (typeof wanted === "string" || isDocument(wanted) || isArray(wanted)) {
    const roles = (isArray(wanted) ? wanted : [wanted]).map((each) =>
      parseRole(each, args.database),
    );
    return roles.filter(({ name, database }) => roleNamesOf(database).includes(name));
  }
  const database = toBinaryString(args.database);
  const names = args.flag("showBuiltinRoles") === true ? roleNamesOf(database) : [];
  return names.map((name) => ({ name, database }));
}

function rolesInfo(call: CommandCall): BsonDocument {
  const fields = bsonDocumentFromFields({ isBuiltin: true, roles: [], inheritedRoles: [] });
  const roles = requestedRoles(call).map((role) => new Map([...describeRole(role), ...fields]));
  return bsonDocumentFromFields({ roles });
}

const unsupported: CommandDefinition = {
  operations: userAdminAccessRequirement("acl|setuser"),
  run() {
    const text = "User-defined roles are not supported: use built-in roles, or ACL SETUSER";
    throw mqlError("CommandNotSupported", text);
  },
};

export const roleCommands: CommandDefinitions = {
  // Any user may call this, because it only describes the built-in roles.
  rolesInfo: {
    takes: ["showBuiltinRoles", "showPrivileges", "showAuthenticationRestrictions"],
    operations: "user",
    run: rolesInfo,
  },
  createRole: unsupported,
  updateRole: unsupported,
  dropRole: unsupported,
};
