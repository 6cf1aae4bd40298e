/**
 * Expresses MongoDB's built-in roles as ACL rules. A database role allows its commands on all keys
 * of that one namespace. The other roles belong to the database "admin" and apply everywhere. Where
 * our commands are coarser than MongoDB's actions, a role allows less, never more.
 *
 * Rules that begin with "role." name actions that have no command of their own. Access requests
 * refer to them in `rules` and `includes`; they cannot appear in a user's rules.
 */
import { baseNamespacePath } from "../../models/namespaces/databases.ts";
import type { AccessRequest, RequestedCommand } from "./access-request.ts";
import { CompiledAclRules } from "./rule-set.ts";

export interface Role {
  readonly name: string;
  /** The database name as a binary string. */
  readonly database: string;
}

export const ADMIN_DATABASE = "admin";

/** Allows $collStats and $indexStats, but no other aggregations. */
export const allowCollectionStatsRule = "+role.statistics";
/** Allows replica set commands, but no other server information. */
export const allowReplicaSetCommandsRule = "+role.replicaset";
/** Allows user management commands, within the limits of protocols/mongo/login/user-admin.ts. */
export const allowUserManagementRule = "+role.users";
/**
 * The action of renaming a collection into another namespace, where its documents may become
 * readable.
 */
export const moveCollectionAction: RequestedCommand = { command: "role.move", categories: [] };
export const validateCollectionAction: RequestedCommand = {
  command: "role.validate",
  categories: [],
};

const session = "+@connection +@transaction";
const catalog = "+namespace|use +bucket.list +bucket.locate +bucket.index|list";
const schema = `${catalog} +bucket.create +bucket.remove +bucket.purge +bucket.index|create`;
const read = `-@all +@read ${session} -@admin`;
const readWrite = `-@all +@read +@write ${session} -@dangerous`;
const dbAdmin = `${schema} +bucket.index|drop ${allowCollectionStatsRule} -role.move`;
const userAdmin = "+acl|setuser +acl|deluser +acl|list";
const monitor = `+info +client|list +bucket.locate ${allowCollectionStatsRule} -role.validate`;
const hostManager = "+client|kill";
const backup = `${catalog} +bucket.query +bucket.count +bucket.aggregate +info -role.validate`;

/** Roles that apply to a single database. */
const databaseRoles: ReadonlyMap<string, string> = new Map([
  ["read", read],
  ["readWrite", readWrite],
  ["dbAdmin", dbAdmin],
  ["dbOwner", "+@all -@admin"],
  ["userAdmin", allowUserManagementRule],
  ["enableSharding", "-@all"],
]);

/** Roles that apply to all databases. */
const globalRoles: ReadonlyMap<string, string> = new Map([
  ["readAnyDatabase", read],
  ["readWriteAnyDatabase", readWrite],
  ["dbAdminAnyDatabase", dbAdmin],
  ["userAdminAnyDatabase", userAdmin],
  ["clusterMonitor", monitor],
  ["clusterAdmin", `${monitor} ${hostManager}`],
  ["backup", backup],
  ["restore", `${schema} +bucket.insert -@dangerous -role.move -role.validate`],
  ["root", "+@all"],
]);

/** Roles that apply to the server and do not allow listing databases. */
const serverRoles: ReadonlyMap<string, string> = new Map([
  ["clusterManager", allowReplicaSetCommandsRule],
  ["hostManager", hostManager],
  ["directShardOperations", "-@all"],
]);

/** Returns the names of the roles that exist in a database. */
export function roleNamesOf(database: string): readonly string[] {
  const others = database === ADMIN_DATABASE ? [...globalRoles.keys(), ...serverRoles.keys()] : [];
  return [...databaseRoles.keys(), ...others];
}

export function isSameRole(a: Role, b: Role): boolean {
  return a.name === b.name && a.database === b.database;
}

export function commandsOfRole(name: string): readonly string[] {
  const rules = databaseRoles.get(name) ?? globalRoles.get(name) ?? serverRoles.get(name);
  return (rules ?? "-@all").split(" ");
}

const allKeys = [{ pattern: "*", read: true, write: true }];
const sessionRules = new CompiledAclRules({
  commands: `${session} -@admin -@dangerous`.split(" "),
  keys: [],
  channels: [],
});

/** The permissions that a user's roles grant. */
export class RolePermissions {
  readonly #roles: readonly Role[];
  /** Each role's rules and the namespace that they apply to. Undefined means all namespaces. */
  readonly #sets: readonly (readonly [CompiledAclRules, string | undefined])[];

  constructor(roles: readonly Role[]) {
    this.#roles = roles;
    const sets = roles.map(({ name, database }) => {
      // As in MongoDB, a userAdmin of the "admin" database can grant any role.
      const acts =
        name === "userAdmin" && database === ADMIN_DATABASE ? "userAdminAnyDatabase" : name;
      const rules = new CompiledAclRules({
        commands: commandsOfRole(acts),
        keys: allKeys,
        channels: [],
      });
      // Do not restrict userAdmin to its database: users belong to the server, so requests about
      // them name no namespace.
      const isLocal = databaseRoles.has(name) && name !== "userAdmin";
      return [rules, isLocal ? database : undefined] as const;
    });
    this.#sets = roles.length === 0 ? [] : [...sets, [sessionRules, undefined]];
  }

  allows(request: AccessRequest): boolean {
    const namespaces = request.namespaces.map(baseNamespacePath);
    const { formOf } = request;
    const reachesFurther = request.below !== undefined || request.inOne !== undefined;
    return this.#sets.some(([set, only]) => {
      const isInside = namespaces.length > 0 && namespaces.every((name) => name === only);
      if (only !== undefined && (!isInside || reachesFurther)) return false;
      // The session rules that come with every role do not allow listing or using a namespace.
      if (set === sessionRules && (namespaces.length > 0 || request.listed !== undefined)) {
        return false;
      }
      const mayRun = set.mayRun(request) && (formOf === undefined || set.mayRun(formOf));
      return mayRun && set.firstDenial(request) === undefined;
    });
  }

  /** Returns true if the user may see the database when listing databases. */
  mayListDatabase(database: string): boolean {
    return this.#roles.some((role) => role.database === database || globalRoles.has(role.name));
  }

  /** Returns the rule sets that allow the command in at least one namespace. */
  setsFor(command: RequestedCommand): readonly CompiledAclRules[] {
    return this.#sets.map(([set]) => set).filter((set) => set.mayRun(command));
  }
}
