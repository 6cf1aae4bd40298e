/**
 * Maps MongoDB roles to a user's access state. The roles become ordinary ACL rules, which ACL
 * SETUSER can refine, if they include root or are all of one kind (read, readWrite or dbOwner).
 * Other roles are stored by name (engine/auth/roles.ts).
 */
import { bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { StoredUserState } from "../../../engine/auth/access.ts";
import { unrestrictedUserState, withoutSelectors, withRoles } from "../../../engine/auth/access.ts";
import { toBinaryString } from "../../../engine/auth/binary.ts";
import {
  ADMIN_DATABASE,
  commandsOfRole,
  isSameRole,
  roleNamesOf,
} from "../../../engine/auth/roles.ts";
import type { Role } from "../../../engine/auth/roles.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { checkDatabaseName } from "../request/names.ts";

const ROLES_MAX = 1000;

/**
 * Maps ACL command rules to the role that they represent. The first entry is how earlier versions
 * stored the role read.
 */
const kinds: ReadonlyMap<string, string> = new Map([
  ["-@all +@read +@connection +@transaction", "read"],
  ...["read", "readWrite", "dbOwner"].map((name) => {
    return [commandsOfRole(name).join(" "), name] as const;
  }),
]);

/** Roles that can be granted through any database, but always belong to "admin". */
const anywhere: ReadonlySet<string> = new Set(["root", "readAnyDatabase", "readWriteAnyDatabase"]);

type AclRules = Pick<StoredUserState, "commands" | "keys" | "channels" | "namespaces">;

/** Parses a role without checking that it exists. A plain name refers to `database`. */
export function parseRole(value: BsonValue, database: string): Role {
  const name = isDocument(value) ? value.get("role") : value;
  const db = isDocument(value) ? value.get("db") : database;
  if (typeof name !== "string" || typeof db !== "string") {
    throw mqlError("BadValue", "A role must be a name, or {role: a name, db: a database}");
  }
  checkDatabaseName(db);
  return { name, database: toBinaryString(db) };
}

/** Parses a list of roles. Throws RoleNotFound if any of them does not exist. */
export function parseRoles(values: BsonArray, database: string): readonly Role[] {
  return values.map((value) => {
    const given = parseRole(value, database);
    const role = anywhere.has(given.name) ? { ...given, database: ADMIN_DATABASE } : given;
    if (roleNamesOf(role.database).includes(role.name)) return role;
    throw mqlError(
      "RoleNotFound",
      `Could not find role: ${role.name}@${binaryToUtf8(role.database)}`,
    );
  });
}

/** Returns the user's state with all of its rules replaced by `roles`. */
export function replaceAclRulesWithRoles(
  state: StoredUserState,
  roles: readonly Role[],
): StoredUserState {
  const ruled = withRoles({ ...withoutSelectors(state), ...aclRulesFor(roles) }, []);
  return withNamed(ruled, roles);
}

/**
 * Returns the user's state with new roles. ACL rules that represent no role are kept, unless root
 * replaces them.
 */
export function replaceRolesKeepingAclRules(
  state: StoredUserState,
  roles: readonly Role[],
): StoredUserState {
  const isRoot = roles.some(({ name }) => name === "root");
  const wasRoot = rolesFromAclRules(state).some(({ name }) => name === "root");
  if (isRoot && wasRoot) return withNamed(state, roles);
  return isRoot || rolesCoverAllAclRules(state)
    ? replaceAclRulesWithRoles(state, roles)
    : withNamed(state, roles);
}

/** Stores by name the roles that the user's ACL rules do not already represent. */
function withNamed(state: StoredUserState, roles: readonly Role[]): StoredUserState {
  if (roles.length > ROLES_MAX) {
    throw mqlError("BadValue", `A user may have ${ROLES_MAX} roles: got ${roles.length}`);
  }
  const ruled = rolesFromAclRules(state);
  return withRoles(
    state,
    roles.filter((role) => !ruled.some((own) => isSameRole(own, role))),
  );
}

function aclRulesFor(roles: readonly Role[]): AclRules {
  const { commands, keys, channels, namespaces } = unrestrictedUserState;
  if (roles.some(({ name }) => name === "root")) return { commands, keys, channels, namespaces };
  const [kind = "", ...others] = new Set(roles.map(({ name }) => name.replace("AnyDatabase", "")));
  if (others.length > 0 || ![...kinds.values()].includes(kind)) {
    return { commands: ["-@all"], keys, channels: [], namespaces: [] };
  }
  const names = [...new Set(roles.map(({ database }) => pattern(database)))];
  const where = roles.some(({ name }) => name !== kind) ? namespaces : names;
  return { commands: commandsOfRole(kind), keys, channels: [], namespaces: where };
}

/** Escapes a name into a glob pattern that matches only that name. */
function pattern(name: string): string {
  return name.replaceAll(/[*?[\]\\]/g, "\\$&");
}

/** Returns a user's roles. ACL rules count as a role only if they match it exactly. */
export function rolesOfUser(state: StoredUserState): readonly Role[] {
  return [...rolesFromAclRules(state), ...(state.roles ?? [])];
}

/** Returns whether rolesOfUser() describes everything that the user's ACL rules allow. */
export function rolesCoverAllAclRules(state: StoredUserState): boolean {
  const hasNoRules = state.commands.join(" ") === "-@all" && (state.selectors ?? []).length === 0;
  return hasNoRules || rolesFromAclRules(state).length > 0;
}

function rolesFromAclRules(state: StoredUserState): readonly Role[] {
  if (!state.keys.some((keys) => keys.pattern === "*" && keys.read && keys.write)) return [];
  const isEverywhere = state.namespaces.includes("*");
  const own = state.commands.join(" ");
  if (isEverywhere && own === "+@all") return [{ name: "root", database: ADMIN_DATABASE }];
  const name = kinds.get(own);
  if (name === undefined || (state.selectors ?? []).length > 0) return [];
  if (isEverywhere) {
    return name === "dbOwner" ? [] : [{ name: `${name}AnyDatabase`, database: ADMIN_DATABASE }];
  }
  const databases = state.namespaces.map((namespace) => namespace.replaceAll(/\\(.)/g, "$1"));
  const areNames = databases.every((database, at) => pattern(database) === state.namespaces[at]);
  return areNames ? databases.map((database) => ({ name, database })) : [];
}

export function describeRole({ name, database }: Role): BsonDocument {
  return bsonDocumentFromFields({ role: name, db: binaryToUtf8(database) });
}

export function binaryToUtf8(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString("utf8");
}
