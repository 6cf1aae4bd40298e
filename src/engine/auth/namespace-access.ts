/**
 * The rights that NAMESPACE needs, for every protocol. A change of a namespace affects all
 * namespaces below it, and a move renames all of them.
 */
import { globalNamespace } from "../common/session-namespace.ts";
import type { AccessRequest } from "./access-request.ts";
import type { Access } from "./access.ts";
import { binary } from "./binary.ts";

/** Full names of the namespaces below one, removed ones included. */
export type NamesBelow = (path: string) => Iterable<string>;

type Needs = Pick<AccessRequest, "namespaces" | "below" | "listed" | "rules">;

/**
 * Second words that change nothing. They count as reads, but users who may only write need them as
 * well.
 */
const looking: ReadonlySet<string> = new Set(["use", "current", "exists", "list"]);

/** For a second word of NAMESPACE with its paths, as plain text. */
export function namespaceNeeds(
  word: string,
  paths: readonly string[],
  namesBelow: NamesBelow,
): Needs {
  const [from, to] = paths;
  const namespaces = paths.map(binary);
  if (looking.has(word)) {
    const rules = ["+@write"];
    if (word !== "list" || from === undefined) return { namespaces, rules };
    return { namespaces: [], listed: binary(from), rules };
  }
  if (from === undefined || word === "create") return { namespaces };
  return { namespaces, below: moved(namesBelow(from), from, to) };
}

/** The names, each followed by what a move makes of it. */
function* moved(names: Iterable<string>, from: string, to: string | undefined): Iterable<string> {
  for (const name of names) {
    yield binary(name);
    if (to !== undefined) yield binary(to + name.slice(from.length));
  }
}

/** Of the names below a path, or of those at the top, the ones that may be used. */
export function usableNames(
  names: readonly string[],
  path: string | undefined,
  access: Access | undefined,
): readonly string[] {
  if (access === undefined || access.isUnrestricted) return names;
  const start = path === undefined ? "" : `${path}.`;
  return names.filter((name) => access.mayEnter(binary(start + name)));
}

/** The namespace of a user's requests that name none. */
export function homeNamespace(access: Access | undefined): string {
  const home = access?.state.home;
  return home === undefined ? globalNamespace.name : Buffer.from(home, "latin1").toString("utf8");
}
