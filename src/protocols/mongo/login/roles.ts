/**
 * MongoDB's roles in the words of our rules. A user here has one set of commands for all of its
 * namespaces, so that only some of the roles can be had, and not all at the same time:
 *
 *   read, readWrite, dbOwner                   of databases, all the same one
 *   readAnyDatabase, readWriteAnyDatabase      of all
 *   root                                       everything
 */
import { documentOf, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { AccessState } from "../../../engine/auth/access.ts";
import { everything } from "../../../engine/auth/access.ts";
import { mqlError } from "../../../mql/mql-error.ts";

const commands: ReadonlyMap<string, readonly string[]> = new Map([
  ["read", ["-@all", "+@read", "+@connection", "+@transaction"]],
  ["readWrite", ["-@all", "+@read", "+@write", "+@connection", "+@transaction", "-@dangerous"]],
  ["dbOwner", ["+@all", "-@admin"]],
]);

type Rights = Pick<AccessState, "commands" | "keys" | "channels" | "namespaces">;

interface Role {
  readonly name: string;
  readonly database: string;
}

function roleOf(value: BsonValue, database: string): Role {
  if (typeof value === "string") return { name: value, database };
  const [name, db] = isDocument(value) ? [value.get("role"), value.get("db")] : [];
  if (typeof name === "string" && typeof db === "string") return { name, database: db };
  throw mqlError("BadValue", "A role must be a name, or {role: a name, db: a database}");
}

/** What the roles allow; names without a database are of this one. */
export function rightsOf(roles: BsonArray, database: string): Rights {
  const wanted = roles.map((role) => roleOf(role, database));
  const { keys } = everything;
  if (wanted.length === 0) return { commands: ["-@all"], keys, channels: [], namespaces: [] };
  if (wanted.some(({ name }) => name === "root")) {
    const { channels, namespaces } = everything;
    return { commands: everything.commands, keys, channels, namespaces };
  }
  const kinds = new Set<string>();
  const namespaces = new Set<string>();
  for (const { name, database: of } of wanted) {
    const kind = name.replace(/AnyDatabase$/, "");
    if (!commands.has(kind) || name === "dbOwnerAnyDatabase") {
      throw mqlError("RoleNotFound", `Could not find role: ${name}@${of}`);
    }
    kinds.add(kind);
    namespaces.add(kind === name ? pattern(of) : "*");
  }
  const [kind = "", ...others] = kinds;
  if (others.length > 0) {
    const text = `A user has one role for all databases: got ${[...kinds].join(", ")}`;
    throw mqlError("CommandNotSupported", text);
  }
  const patterns = namespaces.has("*") ? ["*"] : [...namespaces];
  return { commands: commands.get(kind) ?? [], keys, channels: [], namespaces: patterns };
}

/** A name as a pattern that matches nothing else. */
function pattern(name: string): string {
  return Buffer.from(name, "utf8").toString("latin1").replaceAll(/[*?[\]\\]/g, "\\$&");
}

/** The roles of a user; of one whose rules allow more or less than roles do there are none. */
export function rolesOf(state: AccessState): readonly BsonDocument[] {
  const role = (name: string, db: string): BsonDocument => documentOf({ role: name, db });
  if (!state.keys.some((keys) => keys.pattern === "*" && keys.read && keys.write)) return [];
  const isEverywhere = state.namespaces.includes("*");
  const own = state.commands.join(" ");
  if (isEverywhere && own === everything.commands.join(" ")) return [role("root", "admin")];
  if (state.selectors !== undefined && state.selectors.length > 0) return [];
  const [name] = [...commands].find(([, rules]) => rules.join(" ") === own) ?? [];
  if (name === undefined) return [];
  if (isEverywhere) return [role(`${name}AnyDatabase`, "admin")];
  const databases = state.namespaces.map((namespace) => {
    return Buffer.from(namespace.replaceAll(/\\(.)/g, "$1"), "latin1").toString("utf8");
  });
  const areNames = databases.every((database, at) => pattern(database) === state.namespaces[at]);
  return areNames ? databases.map((database) => role(name, database)) : [];
}
