/**
 * Implements the commands that manage users and their roles. All protocols share the same users.
 * Users belong to the server rather than to a database, so a client may authenticate against any
 * database.
 */
import { bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { StoredUserState } from "../../../engine/auth/access.ts";
import { initialUserState } from "../../../engine/auth/access.ts";
import { adminAccessRequest } from "../../../engine/auth/admin-request.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import { isSameRole } from "../../../engine/auth/roles.ts";
import { toSuppliedPassword } from "../../../engine/auth/rules.ts";
import type { SuppliedPassword } from "../../../engine/auth/rules.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { mapInSlices } from "../../../ports/map-in-slices.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import {
  describeRole,
  rolesCoverAllAclRules,
  parseRoles,
  rolesOfUser,
  binaryToUtf8,
  replaceRolesKeepingAclRules,
  replaceAclRulesWithRoles,
} from "../login/roles.ts";
import {
  requireUserAdminOnDatabases,
  checkMayManageUser,
  callerAdministersUser,
  userAdminAccessRequirement,
} from "../login/user-admin.ts";

const userArguments = ["pwd", "roles", "mechanisms", "digestPassword", "customData"] as const;

function nameIn({ args }: CommandCall): string {
  return args.text(args.name) ?? args.missing(args.name);
}

function passwordIn({ args }: CommandCall): SuppliedPassword | undefined {
  const password = args.text("pwd");
  const mechanisms = args.array("mechanisms");
  if (mechanisms !== undefined && !mechanisms.includes("SCRAM-SHA-256")) {
    const text = "Field 'mechanisms' must have SCRAM-SHA-256, which is the only one";
    throw mqlError("BadValue", text);
  }
  if (args.flag("digestPassword") === false) {
    const text = "Field 'digestPassword' must be true: the server needs the password";
    throw mqlError("BadValue", text);
  }
  return password === undefined ? undefined : toSuppliedPassword(toBinaryString(password));
}

function changed(
  call: CommandCall,
  before: StoredUserState,
  password?: SuppliedPassword,
): StoredUserState {
  const { args } = call;
  const given = args.array("roles");
  const roles = given && parseRoles(given, args.database);
  requireUserAdminOnDatabases(call, roles ?? []);
  return {
    ...(roles === undefined ? before : replaceAclRulesWithRoles(before, roles)),
    ...(password === undefined ? {} : { noPassword: false, passwords: [password.sha256] }),
  };
}

async function createUser(call: CommandCall): Promise<BsonDocument> {
  const { args, client } = call;
  const name = nameIn(call);
  if (args.value("roles") === undefined) args.missing("roles");
  requireUserAdminOnDatabases(call, [{ database: toBinaryString(args.database) }]);
  const password = passwordIn(call);
  if (password === undefined) {
    const text = "Must provide a 'pwd' field for all user documents, except those with '$external'";
    throw mqlError("BadValue", `${text} as the user's source db`);
  }
  const make = (before: StoredUserState | undefined): StoredUserState => {
    if (before === undefined) return { ...changed(call, initialUserState, password), isOn: true };
    throw mqlError(51003, `User "${name}@${args.database}" already exists`);
  };
  await client.server.engine.users.update(toBinaryString(name), make, [password]);
  await audit(call, "created the user", name);
  return new Map();
}

async function updateUser(call: CommandCall): Promise<BsonDocument> {
  const name = nameIn(call);
  const password = passwordIn(call);
  const change = (before: StoredUserState | undefined): StoredUserState => {
    if (before === undefined) throw noUser(call);
    checkMayManageUser(call, before, "acl|setuser");
    return changed(call, before, password);
  };
  const given = password === undefined ? [] : [password];
  await call.client.server.engine.users.update(toBinaryString(name), change, given);
  await audit(call, "changed the user", name);
  return new Map();
}

/** Runs grantRolesToUser if `isGrant` is true, and revokeRolesFromUser otherwise. */
async function changeRoles(call: CommandCall, isGrant: boolean): Promise<BsonDocument> {
  const { args, client } = call;
  const name = nameIn(call);
  const given = parseRoles(args.array("roles") ?? args.missing("roles"), args.database);
  if (given.length === 0) {
    throw mqlError("BadValue", `${args.name} command requires a non-empty "roles" array`);
  }
  const change = (before: StoredUserState | undefined): StoredUserState => {
    requireUserAdminOnDatabases(call, given);
    if (before === undefined) throw noUser(call);
    const kept = rolesOfUser(before).filter(
      (role) => !given.some((each) => isSameRole(each, role)),
    );
    return replaceRolesKeepingAclRules(before, isGrant ? [...kept, ...given] : kept);
  };
  await client.server.engine.users.update(toBinaryString(name), change, []);
  await audit(call, "changed the user", name);
  return new Map();
}

function noUser(call: CommandCall): Error {
  return mqlError("UserNotFound", `User ${nameIn(call)}@${call.args.database} not found`);
}

async function dropUser(call: CommandCall): Promise<BsonDocument> {
  const name = nameIn(call);
  const { users } = call.client.server.engine;
  const state = users.find(toBinaryString(name))?.access.state;
  if (state !== undefined) checkMayManageUser(call, state, "acl|deluser");
  const count = state === undefined ? 0 : await users.delete([toBinaryString(name)]);
  if (count > 0) return audit(call, "deleted the user", name).then(() => new Map());
  throw mqlError("UserNotFound", `User '${name}@${call.args.database}' not found`);
}

/**
 * Drops the users who have permissions only in this database, since users do not belong to a
 * database.
 */
async function dropAllUsersFromDatabase(call: CommandCall): Promise<BsonDocument> {
  const { args, client } = call;
  const { users } = client.server.engine;
  const belongsToDatabase = ({ name, access }: Account): boolean => {
    const roles = rolesOfUser(access.state);
    const isElsewhere = roles.some(({ database }) => database !== toBinaryString(args.database));
    if (name === users.default.name || !rolesCoverAllAclRules(access.state)) return false;
    return roles.length > 0 && !isElsewhere && mayRun(call, access.state, "acl|deluser");
  };
  const names = users.all.filter(belongsToDatabase).map(({ name }) => name);
  const n = names.length === 0 ? 0 : await users.delete(names);
  if (n > 0) await audit(call, "deleted users", `${n} of ${args.database}`);
  return bsonDocumentFromFields({ n });
}

function mayRun(call: CommandCall, user: StoredUserState, command: string): boolean {
  const { access } = call.client.account;
  return (
    access.denial(adminAccessRequest(command)) === undefined || callerAdministersUser(call, user)
  );
}

function audit({ client }: CommandCall, operation: string, detail: string): Promise<void> {
  return client.server.engine.users.changes.record(client.account, { operation, detail });
}

/** Returns the user names that usersInfo asks for, or undefined for all users. */
function namesIn(value: BsonValue | undefined): readonly string[] | undefined {
  if (isArray(value)) return value.flatMap((each) => namesIn(each) ?? []);
  if (typeof value === "string") return [value];
  const user = isDocument(value) ? value.get("user") : undefined;
  return typeof user === "string" ? [user] : undefined;
}

function describe({ name, access: { state } }: Account, database: string): BsonDocument {
  const user = binaryToUtf8(name);
  const canLogIn = Object.keys(state.scram ?? {}).length > 0;
  return bsonDocumentFromFields({
    _id: `${database}.${user}`,
    user,
    db: database,
    roles: rolesOfUser(state).map(describeRole),
    mechanisms: canLogIn ? ["SCRAM-SHA-256"] : [],
  });
}

async function usersInfo(call: CommandCall): Promise<BsonDocument> {
  const { args, client } = call;
  const names = namesIn(args.value(args.name))?.map(toBinaryString);
  const { users } = client.server.engine;
  const named = names && [...new Set(names)].toSorted().flatMap((name) => users.find(name) ?? []);
  // The copies keep the permissions of this moment.
  const accounts = (named ?? users.all).map((account) => ({ ...account }));
  const described = await mapInSlices(client.server, accounts, (account) => {
    const isOwn = account.name === client.account.name;
    const isShown = isOwn || mayRun(call, account.access.state, "acl|list");
    return isShown ? describe(account, args.database) : undefined;
  });
  return bsonDocumentFromFields({ users: described.filter((user) => user !== undefined) });
}

function requestsOwnUser({ args, client }: CommandCall): boolean {
  const names = namesIn(args.value(args.name)) ?? [];
  return names.length > 0 && names.every((name) => toBinaryString(name) === client.account.name);
}

const shown = ["Credentials", "CustomData", "Privileges", "AuthenticationRestrictions"].map(
  (part) => `show${part}`,
);

export const userCommands: CommandDefinitions = {
  createUser: {
    takes: userArguments,
    operations: userAdminAccessRequirement("acl|setuser"),
    run: createUser,
  },
  updateUser: {
    takes: userArguments,
    operations: userAdminAccessRequirement("acl|setuser"),
    run: updateUser,
  },
  grantRolesToUser: {
    takes: ["roles"],
    operations: userAdminAccessRequirement("acl|setuser"),
    run: (call) => changeRoles(call, true),
  },
  revokeRolesFromUser: {
    takes: ["roles"],
    operations: userAdminAccessRequirement("acl|setuser"),
    run: (call) => changeRoles(call, false),
  },
  dropUser: { takes: [], operations: userAdminAccessRequirement("acl|deluser"), run: dropUser },
  dropAllUsersFromDatabase: {
    takes: [],
    operations: userAdminAccessRequirement("acl|deluser"),
    run: dropAllUsersFromDatabase,
  },
  usersInfo: {
    takes: [...shown, "filter"],
    operations: (call) =>
      requestsOwnUser(call) ? [] : userAdminAccessRequirement("acl|list")(call),
    run: usersInfo,
  },
};
