/**
 * What one user may do: an immutable value made of rules in the syntax of Redis' ACL.
 *
 *   on off · nopass resetpass >password <password #sha256 !sha256
 *   +command -command +command|sub -command|sub +command|first-argument +@category -@category
 *   allcommands (+@all) nocommands (-@all)
 *   ~pattern %R~pattern %W~pattern %RW~pattern allkeys resetkeys
 *   &pattern allchannels resetchannels
 *   (rule …) clearselectors                      a selector: more commands, keys and channels
 *   ns:pattern allnamespaces resetnamespaces     our own: namespaces by their full name
 *   home:name resethome                          our own: the namespace of requests that name none
 *   role:name@database resetroles                our own: a built-in role of MongoDB (roles.ts)
 *   reset
 *
 * A request is allowed if one set of rules (rule-set.ts) allows all of it: the user's own, or a
 * selector. Namespaces belong to the user, so no selector reaches beyond them. A role has its own
 * namespaces, and adds to what the rules allow. All text is binary (a character is a byte). A new
 * user is off and may do nothing, in the namespace "global" alone.
 */
import { globMatches, globPrefix } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { basePath } from "../../models/namespaces/databases.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import { isAbsent, wasAbsent } from "./absent-commands.ts";
import type { AccessRequest, Denial, RequestedCommand } from "./access-request.ts";
import { covers } from "./key-range.ts";
import type { KeyRange } from "./key-range.ts";
import type { KeyUse } from "./key-use.ts";
import { isSameRole, RoleRights } from "./roles.ts";
import type { Role } from "./roles.ts";
import { RuleSet } from "./rule-set.ts";
import type { Obstacle, Rules } from "./rule-set.ts";
import type { StoredKeys } from "./scram-keys.ts";

/** What may be done with the series of a database. */
export type SeriesPrivilege = "READ" | "WRITE" | "ALL PRIVILEGES";

/** Rights on time series: they come from GRANT, not from rules of the ACL. */
export interface SeriesRights {
  /** Everything, in all databases. */
  readonly isAdmin: boolean;
  /** By the id of the database, as decimal text; "NO PRIVILEGES" is what a REVOKE leaves. */
  readonly databases: Readonly<Record<string, SeriesPrivilege | "NO PRIVILEGES">>;
}

/** Everything that is stored of a user. */
export interface AccessState extends Rules {
  readonly isOn: boolean;
  /** Any password will do. */
  readonly noPassword: boolean;
  /** As stored-password.ts has them; while rules are applied, new ones as their SHA-256. */
  readonly passwords: readonly string[];
  /** Keys for the login of MongoDB's clients: see scram-keys.ts. Absent: there are none. */
  readonly scram?: StoredKeys;
  /** Absent: there are none. */
  readonly selectors?: readonly Rules[];
  /** Absent: there are none. */
  readonly roles?: readonly Role[];
  readonly namespaces: readonly string[];
  /** The namespace of requests that name none; absent: "global". */
  readonly home?: string;
  /** Of the default user: the last server had a password for it in its settings. */
  readonly hadPassword?: boolean;
  /** Absent: no rights on time series, unless everything is allowed. */
  readonly series?: SeriesRights;
}

export const newUser: AccessState = Object.freeze({
  isOn: false,
  noPassword: false,
  passwords: [],
  commands: ["-@all"],
  keys: [],
  channels: [],
  namespaces: [globalNamespace.name],
});

/** The default user before any change: everything, without a password. */
export const everything: AccessState = Object.freeze({
  isOn: true,
  noPassword: true,
  passwords: [],
  commands: ["+@all"],
  keys: [{ pattern: "*", read: true, write: true }],
  channels: ["*"],
  namespaces: ["*"],
});

/** The command that selects a key of an ordered map. */
const getKey: RequestedCommand = { command: "zgetkey", categories: ["read", "zmap", "fast"] };

export class Access {
  readonly state: AccessState;
  /** Nothing has to be checked. */
  readonly isUnrestricted: boolean;
  /** Unrestricted, but for rules that had no effect in earlier versions: see wasAbsent(). */
  readonly isAdministrator: boolean;
  readonly roles: RoleRights;
  /** The user's own rules, then its selectors. */
  readonly #sets: readonly RuleSet[];

  constructor(state: AccessState) {
    this.state = state;
    this.#sets = ruleSetsOf(state).map((rules) => new RuleSet(rules));
    this.roles = new RoleRights(state.roles ?? []);
    const everywhere = state.namespaces.includes("*") ? this.#sets : [];
    this.isUnrestricted = everywhere.some((set) => set.allowsAll(isAbsent));
    this.isAdministrator = everywhere.some((set) => set.allowsAll(wasAbsent));
  }

  /**
   * What is in the way of the request; undefined: it may be done. As in Redis, that is the command
   * only if no set allows it, and otherwise what stopped the set that came furthest.
   */
  denial(request: AccessRequest): Denial | undefined {
    if (this.isUnrestricted || this.roles.allows(request)) return undefined;
    const { command, formOf } = request;
    const sets = this.#sets.filter((set) => {
      return set.mayRun(request) && (formOf === undefined || set.mayRun(formOf));
    });
    if (sets.length === 0) return { reason: "command", object: command };
    const elsewhere = this.#namespaceDenial(request);
    if (elsewhere !== undefined) return elsewhere;
    let furthest: Obstacle | undefined;
    for (const set of sets) {
      const obstacle = set.obstacle(request);
      if (obstacle === undefined) return undefined;
      if (furthest === undefined || obstacle.passed > furthest.passed) furthest = obstacle;
    }
    return furthest?.denial;
  }

  /** Whether some set allows a channel, or a pattern of channels. */
  mayHear(channel: string, isPattern: boolean): boolean {
    return this.#sets.some((set) => set.mayHear(channel, isPattern));
  }

  /** Whether some set allows to use a key so: enough to be told its name, not its content. */
  mayUse(use: KeyUse): boolean {
    return this.#sets.some((set) => set.mayUse(use));
  }

  /** Whether the answer to a command may show a key that the request has not named. */
  mayShow(key: Key, command: RequestedCommand): boolean {
    return this.#setsFor(command).some((set) => set.mayUse({ key, reads: true, writes: false }));
  }

  /** The same for a command that need not be allowed. */
  mayShowBy(key: Key, command: RequestedCommand): boolean {
    const use = { key, reads: true, writes: false };
    return this.#sets.some((set) => set.mayRun(command) && set.mayUse(use));
  }

  /** Whether a namespace may be worked in, by its full name. Its databases count as itself. */
  mayEnter(namespace: string): boolean {
    const base = basePath(namespace);
    return this.state.namespaces.some((pattern) => globMatches(pattern, base));
  }

  /** The keys beside one that the command may read as it is: with one pattern, or the key alone. */
  readableAround(key: Key, command: RequestedCommand = getKey): KeyRange {
    if (this.isUnrestricted) return {};
    const alone = { begin: key, end: `${key}\0` };
    const around = this.#setsFor(command)
      .flatMap((set) => set.rangesFor({ reads: true, writes: false }))
      .filter((each) => covers(each, alone));
    return around.toSorted((a, b) => a.begin.length - b.begin.length)[0] ?? alone;
  }

  /** The sets whose keys count for a command that is running. */
  #setsFor(command: RequestedCommand): readonly RuleSet[] {
    // Without own namespaces, a role has allowed the command, and roles have all keys.
    if (this.state.namespaces.length === 0 && this.state.roles) return this.roles.setsFor(command);
    return this.#sets.length === 1 ? this.#sets : this.#sets.filter((set) => set.mayRun(command));
  }

  #namespaceDenial({ namespaces, below = [], listed, inOne }: AccessRequest): Denial | undefined {
    const denied = (object: string): Denial => ({ reason: "namespace", object });
    if (inOne !== undefined && !this.state.namespaces.includes("*")) {
      return { ...denied("*"), hint: `${inOne} applies to a single namespace` };
    }
    for (const name of namespaces) if (!this.mayEnter(name)) return denied(name);
    for (const name of below) if (!this.mayEnter(name)) return denied(name);
    if (listed === undefined || this.mayEnter(listed)) return undefined;
    const isAbove = this.state.namespaces.some((rule) => globPrefix(rule).startsWith(`${listed}.`));
    return isAbove ? undefined : denied(listed);
  }
}

/** The user's own rules, then its selectors. */
export function ruleSetsOf(state: AccessState): readonly Rules[] {
  return [state, ...(state.selectors ?? [])];
}

/** The user with these roles instead of the stored ones. */
export function withRoles({ roles: _, ...state }: AccessState, all: readonly Role[]): AccessState {
  const roles = all.filter((role, at) => all.findIndex((each) => isSameRole(each, role)) === at);
  return roles.length === 0 ? state : { ...state, roles };
}

export function withoutSelectors({ selectors: _, ...state }: AccessState): AccessState {
  return state;
}
