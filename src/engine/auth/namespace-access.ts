/**
 * The permissions that NAMESPACE requires, for every protocol. Changing a namespace affects all its
 * descendants, and moving it renames them all.
 */
import { globalNamespace } from "../common/session-namespace.ts";
import type { AccessRequest } from "./access-request.ts";
import type { UserPermissions } from "./access.ts";
import { toBinaryString } from "./binary.ts";

/** Returns the full names of a namespace's descendants, including removed ones. */
export type ListDescendantNamespaces = (path: string) => Iterable<string>;

type RequiredPermissions = Pick<AccessRequest, "namespaces" | "below" | "listed" | "rules">;

/** The read-only subcommands. They count as reads, but write-only users need them too. */
const readOnlySubcommands: ReadonlySet<string> = new Set(["use", "current", "exists", "list"]);

/**
 * Returns the permissions that a NAMESPACE subcommand requires. `paths` are ordinary strings, not
 * binary.
 */
export function namespaceCommandPermissions(
  word: string,
  paths: readonly string[],
  namesBelow: ListDescendantNamespaces,
): RequiredPermissions {
  const [from, to] = paths;
  const namespaces = paths.map(toBinaryString);
  if (readOnlySubcommands.has(word)) {
    const rules = ["+@write"];
    if (word !== "list" || from === undefined) return { namespaces, rules };
    return { namespaces: [], listed: toBinaryString(from), rules };
  }
  if (from === undefined || word === "create") return { namespaces };
  return { namespaces, below: oldAndNewNames(namesBelow(from), from, to) };
}

/** Yields each name and, for a move, also its new name. */
function* oldAndNewNames(
  names: Iterable<string>,
  from: string,
  to: string | undefined,
): Iterable<string> {
  for (const name of names) {
    yield toBinaryString(name);
    if (to !== undefined) yield toBinaryString(to + name.slice(from.length));
  }
}

/** Filters the children of `path` (or the top-level names) to those that the user may access. */
export function permittedNamespaces(
  names: readonly string[],
  path: string | undefined,
  access: UserPermissions | undefined,
): readonly string[] {
  if (access === undefined || access.isUnrestricted) return names;
  const start = path === undefined ? "" : `${path}.`;
  return names.filter((name) => access.mayUseNamespace(toBinaryString(start + name)));
}

/** Returns the namespace that the user's requests use when they do not specify one. */
export function homeNamespace(access: UserPermissions | undefined): string {
  const home = access?.state.home;
  return home === undefined ? globalNamespace.name : Buffer.from(home, "latin1").toString("utf8");
}
