/**
 * MongoDB's built-in roles as rules. A role of a database allows its commands for all keys of that
 * namespace and nowhere else; the other roles belong to the database "admin" and apply everywhere.
 * Where our commands are coarser than MongoDB's actions, a role allows less, never more.
 *
 * Rules that begin with "role." name actions that have no command of their own. Requests mention
 * them (`rules`, `includes`), and the rules of a user cannot contain them.
 */
import { basePath } from "../../models/namespaces/databases.ts";
import type { AccessRequest, RequestedCommand } from "./access-request.ts";
import { RuleSet } from "./rule-set.ts";

export interface Role {
  readonly name: string;
  /** Binary text. */
  readonly database: string;
}

export const ADMIN = "admin";

/** $collStats and $indexStats, without other aggregations. */
export const statisticsRule = "+role.statistics";
/** Commands about the replica set, without other information on the server. */
export const replicaSetRule = "+role.replicaset";
/** Commands on users, as far as protocols/mongo/login/user-admin.ts allows them. */
export const usersRule = "+role.users";
/** Renaming into another namespace, where the documents may become readable. */
export const moving: RequestedCommand = { command: "role.move", categories: [] };
export const validating: RequestedCommand = { command: "role.validate", categories: [] };

const session = "+@connection +@transaction";
const catalog = "+namespace|use +bucket.list +bucket.locate +bucket.index|list";
const schema = `${catalog} +bucket.create +bucket.remove +bucket.purge +bucket.index|create`;
const read = `-@all +@read ${session} -@admin`;
const readWrite = `-@all +@read +@write ${session} -@dangerous`;
const dbAdmin = `${schema} +bucket.index|drop ${statisticsRule} -role.move`;
const userAdmin = "+acl|setuser +acl|deluser +acl|list";
const monitor = `+info +client|list +bucket.locate ${statisticsRule} -role.validate`;
const hostManager = "+client|kill";
const backup = `${catalog} +bucket.query +bucket.count +bucket.aggregate +info -role.validate`;

/** Of one database. */
const databaseRoles: ReadonlyMap<string, string> = new Map([
  ["read", read],
  ["readWrite", readWrite],
  ["dbAdmin", dbAdmin],
  ["dbOwner", "+@all -@admin"],
  ["userAdmin", usersRule],
  ["enableSharding", "-@all"],
]);

/** Of all databases. */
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

/** Of the server, without a right to list databases. */
const serverRoles: ReadonlyMap<string, string> = new Map([
  ["clusterManager", replicaSetRule],
  ["hostManager", hostManager],
  ["directShardOperations", "-@all"],
]);

/** The names of the roles that a database has. */
export function roleNamesOf(database: string): readonly string[] {
  const others = database === ADMIN ? [...globalRoles.keys(), ...serverRoles.keys()] : [];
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
const sessionRules = new RuleSet({
  commands: `${session} -@admin -@dangerous`.split(" "),
  keys: [],
  channels: [],
});

/** What the roles of one user allow. */
export class RoleRights {
  readonly #roles: readonly Role[];
  /** With the only namespace that they apply to; undefined: all. */
  readonly #sets: readonly (readonly [RuleSet, string | undefined])[];

  constructor(roles: readonly Role[]) {
    this.#roles = roles;
    const sets = roles.map(({ name, database }) => {
      // As in MongoDB, the administrator of the users of "admin" can grant any role.
      const acts = name === "userAdmin" && database === ADMIN ? "userAdminAnyDatabase" : name;
      const rules = new RuleSet({ commands: commandsOfRole(acts), keys: allKeys, channels: [] });
      // Users belong to the server, so requests about them name no namespace.
      const isLocal = databaseRoles.has(name) && name !== "userAdmin";
      return [rules, isLocal ? database : undefined] as const;
    });
    this.#sets = roles.length === 0 ? [] : [...sets, [sessionRules, undefined]];
  }

  allows(request: AccessRequest): boolean {
    const namespaces = request.namespaces.map(basePath);
    const { formOf } = request;
    const reachesFurther = request.below !== undefined || request.inOne !== undefined;
    return this.#sets.some(([set, only]) => {
      const isInside = namespaces.length > 0 && namespaces.every((name) => name === only);
      if (only !== undefined && (!isInside || reachesFurther)) return false;
      // Without a role of their own, namespaces are not to be listed or entered.
      if (set === sessionRules && (namespaces.length > 0 || request.listed !== undefined)) {
        return false;
      }
      const mayRun = set.mayRun(request) && (formOf === undefined || set.mayRun(formOf));
      return mayRun && set.obstacle(request) === undefined;
    });
  }

  /** Whether the database is shown in a list of databases. */
  shows(database: string): boolean {
    return this.#roles.some((role) => role.database === database || globalRoles.has(role.name));
  }

  /** The sets that may run a command, in some namespace. */
  setsFor(command: RequestedCommand): readonly RuleSet[] {
    return this.#sets.map(([set]) => set).filter((set) => set.mayRun(command));
  }
}
