/**
 * The permissions of one user: an immutable value built from rules in Redis ACL syntax.
 *
 *   on off · nopass resetpass >password <password #sha256 !sha256
 *   +command -command +command|sub -command|sub +command|first-argument +@category -@category
 *   allcommands (+@all) nocommands (-@all)
 *   ~pattern %R~pattern %W~pattern %RW~pattern allkeys resetkeys
 *   &pattern allchannels resetchannels
 *   (rule …) clearselectors                      a selector: more commands, keys and channels
 *   ns:pattern allnamespaces resetnamespaces     extension: namespaces by their full name
 *   home:name resethome                          extension: the user's default namespace
 *   role:name@database resetroles                extension: a built-in MongoDB role (roles.ts)
 *   reset
 *
 * A request is allowed if a single rule set (rule-set.ts) allows all of it: either the user's root
 * rules or one selector. Namespace rules apply to the whole user, so a selector cannot widen them.
 * A role has its own namespaces and grants permissions in addition to the rules. All strings are
 * binary (one character per byte). A new user is disabled, may run no commands, and is limited to
 * the namespace "global".
 */
import { globMatches, globMatchesAllAfter, globPrefix } from "../../base/glob.ts";
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { baseNamespacePath } from "../../models/namespaces/databases.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import { isNoOpRule, isNoOpRuleInAnyVersion } from "./unimplemented-commands.ts";
import type { AccessRequest, AccessDenial, RequestedCommand } from "./access-request.ts";
import { rangeCovers } from "./key-range.ts";
import type { KeyRange } from "./key-range.ts";
import type { RequestedKeyAccess } from "./key-use.ts";
import { isSameRole, RolePermissions } from "./roles.ts";
import type { Role } from "./roles.ts";
import { CompiledAclRules } from "./rule-set.ts";
import type { RuleSetDenial, AclRules } from "./rule-set.ts";
import type { StoredScramKeys } from "./scram-keys.ts";

/** A privilege on one time-series database. */
export type SeriesPrivilege = "READ" | "WRITE" | "ALL PRIVILEGES";

/** A user's permissions on time series. They are set by GRANT, not by ACL rules. */
export interface SeriesPermissions {
  /** True if the user has all privileges on all databases. */
  readonly isAdmin: boolean;
  /** Privileges keyed by database id in decimal. REVOKE leaves the value "NO PRIVILEGES". */
  readonly databases: Readonly<Record<string, SeriesPrivilege | "NO PRIVILEGES">>;
}

/** The stored state of a user. */
export interface StoredUserState extends AclRules {
  readonly isOn: boolean;
  /** If true, any password is accepted. */
  readonly noPassword: boolean;
  /**
   * Password hashes in the format of stored-password.ts. While rules are being applied, a new
   * password is represented by its SHA-256.
   */
  readonly passwords: readonly string[];
  /** The SCRAM keys that authenticate MongoDB clients, if any (see scram-keys.ts). */
  readonly scram?: StoredScramKeys;
  /** Additional rule sets. The field is omitted if the user has no selectors. */
  readonly selectors?: readonly AclRules[];
  /** The user's MongoDB roles. The field is omitted if the user has no roles. */
  readonly roles?: readonly Role[];
  readonly namespaces: readonly string[];
  /** The namespace for requests that do not specify one. Defaults to "global". */
  readonly home?: string;
  /**
   * Set on the default user if the server was last started with a password for it, so that a later
   * start without one can be detected.
   */
  readonly hadPassword?: boolean;
  /**
   * Set on the default user to the salted hash of the configured password that a client has
   * replaced, so that a takeover does not make that password valid again. It permits no login.
   */
  readonly replacedPassword?: string;
  /** Permissions on time series. If omitted, only an unrestricted user can access time series. */
  readonly series?: SeriesPermissions;
}

export const initialUserState: StoredUserState = Object.freeze({
  isOn: false,
  noPassword: false,
  passwords: [],
  commands: ["-@all"],
  keys: [],
  channels: [],
  namespaces: [globalNamespace.name],
});

/** The initial state of the default user: all permissions and no password. */
export const unrestrictedUserState: StoredUserState = Object.freeze({
  isOn: true,
  noPassword: true,
  passwords: [],
  commands: ["+@all"],
  keys: [{ pattern: "*", read: true, write: true }],
  channels: ["*"],
  namespaces: ["*"],
});

/**
 * The ACL description of ZGETKEY, which finds the key at or next to a given key in an ordered map.
 */
const getKey: RequestedCommand = { command: "zgetkey", categories: ["read", "zmap", "fast"] };

export class UserPermissions {
  readonly state: StoredUserState;
  /** True if every request is allowed, so that permission checks can be skipped. */
  readonly isUnrestricted: boolean;
  /**
   * True if the user has no restrictions, apart from rules that had no effect in earlier CronosDB
   * versions. See isNoOpRuleInAnyVersion().
   */
  readonly isAdministrator: boolean;
  readonly roles: RolePermissions;
  /** The user's root rules, followed by the selectors. */
  readonly #sets: readonly CompiledAclRules[];

  constructor(state: StoredUserState) {
    this.state = state;
    this.#sets = ruleSetsOf(state).map((rules) => new CompiledAclRules(rules));
    this.roles = new RolePermissions(state.roles ?? []);
    const everywhere = state.namespaces.includes("*") ? this.#sets : [];
    this.isUnrestricted = everywhere.some((set) => set.allowsAll(isNoOpRule));
    this.isAdministrator = everywhere.some((set) => set.allowsAll(isNoOpRuleInAnyVersion));
  }

  /**
   * Returns the reason the request is denied, or undefined if it is allowed. As in Redis, the
   * command is the reason only if no rule set allows it. Otherwise the reason comes from the rule
   * set that passed the most checks.
   */
  denial(request: AccessRequest): AccessDenial | undefined {
    if (this.isUnrestricted || this.roles.allows(request)) return undefined;
    const { command, formOf } = request;
    const sets = this.#sets.filter((set) => {
      return set.mayRun(request) && (formOf === undefined || set.mayRun(formOf));
    });
    if (sets.length === 0) return { reason: "command", object: command };
    const elsewhere = this.#namespaceDenial(request);
    if (elsewhere !== undefined) return elsewhere;
    let furthest: RuleSetDenial | undefined;
    for (const set of sets) {
      const obstacle = set.firstDenial(request);
      if (obstacle === undefined) return undefined;
      if (furthest === undefined || obstacle.passed > furthest.passed) furthest = obstacle;
    }
    return furthest?.denial;
  }

  /**
   * Reduces the keys of a large request to a few for which denial() returns the same: the first, and
   * the first that each rule set denies. A role allows all keys or none, so the first decides for it.
   */
  *decidingUses(uses: Iterable<RequestedKeyAccess>): Steps<RequestedKeyAccess[]> {
    const deciding: RequestedKeyAccess[] = [];
    const meter = new StepMeter();
    let allowing = this.#sets;
    for (const use of uses) {
      if (deciding.length === 0 || !allowing.every((set) => set.mayUse(use))) {
        deciding.push(use);
        allowing = allowing.filter((set) => set.mayUse(use));
        if (allowing.length === 0) break;
      }
      if (meter.add(use.key.length)) yield;
    }
    return deciding;
  }

  /** Returns true if any rule set allows the channel or channel pattern. */
  mayUseChannel(channel: string, isPattern: boolean): boolean {
    return this.#sets.some((set) => set.mayUseChannel(channel, isPattern));
  }

  /**
   * Returns true if any rule set allows this access to the key. That is enough to reveal the key's
   * name, but not its value.
   */
  mayUse(use: RequestedKeyAccess): boolean {
    return this.#sets.some((set) => set.mayUse(use));
  }

  /** Returns true if the reply to `command` may include a key that the request did not name. */
  mayShow(key: Key, command: RequestedCommand): boolean {
    return this.#setsFor(command).some((set) => set.mayUse({ key, reads: true, writes: false }));
  }

  /** Like mayShow(), but also checks that the user may run `command`. */
  mayRunAndShow(key: Key, command: RequestedCommand): boolean {
    const use = { key, reads: true, writes: false };
    return this.#sets.some((set) => set.mayRun(command) && set.mayUse(use));
  }

  /**
   * Returns true if the user may access the namespace with this full name. The numbered databases
   * of a namespace share its permissions.
   */
  mayUseNamespace(namespace: string): boolean {
    const base = baseNamespacePath(namespace);
    return this.state.namespaces.some((pattern) => globMatches(pattern, base));
  }

  /**
   * Returns the widest range around `key` that a single pattern lets `command` read. If there is no
   * such pattern, the range contains only `key`.
   */
  readableRangeAround(key: Key, command: RequestedCommand = getKey): KeyRange {
    if (this.isUnrestricted) return {};
    const alone = { begin: key, end: `${key}\0` };
    const around = this.#setsFor(command)
      .flatMap((set) => set.rangesFor({ reads: true, writes: false }))
      .filter((each) => rangeCovers(each, alone));
    return around.toSorted((a, b) => a.begin.length - b.begin.length)[0] ?? alone;
  }

  /** Returns the rule sets whose key patterns apply to a command that is already authorized. */
  #setsFor(command: RequestedCommand): readonly CompiledAclRules[] {
    // Use the roles' rule sets, which cover all keys: for a user without namespace rules, only a
    // role can have allowed the command.
    if (this.state.namespaces.length === 0 && this.state.roles) return this.roles.setsFor(command);
    return this.#sets.length === 1 ? this.#sets : this.#sets.filter((set) => set.mayRun(command));
  }

  #namespaceDenial({
    namespaces,
    below = [],
    listed,
    inOne,
  }: AccessRequest): AccessDenial | undefined {
    const denied = (object: string): AccessDenial => ({ reason: "namespace", object });
    if (inOne !== undefined && !this.state.namespaces.includes("*")) {
      if (inOne === "") return denied("*");
      return { ...denied("*"), hint: `${inOne} applies to a single namespace` };
    }
    for (const name of namespaces) if (!this.mayUseNamespace(name)) return denied(name);
    // A tree can be very large, so it is walked only if the patterns may leave out a part of it.
    if (namespaces.length === 0 || !namespaces.every((name) => this.#mayUseAllBelow(name)))
      for (const name of below) if (!this.mayUseNamespace(name)) return denied(name);
    if (listed === undefined || this.mayUseNamespace(listed)) return undefined;
    const isAbove = this.state.namespaces.some((rule) => globPrefix(rule).startsWith(`${listed}.`));
    return isAbove ? undefined : denied(listed);
  }

  #mayUseAllBelow(namespace: string): boolean {
    return this.state.namespaces.some((pattern) => globMatchesAllAfter(pattern, `${namespace}.`));
  }
}

/** Returns the user's root rules, followed by the selectors. */
export function ruleSetsOf(state: StoredUserState): readonly AclRules[] {
  return [state, ...(state.selectors ?? [])];
}

/** Returns a copy of the user's state with its roles replaced by `all`, without duplicates. */
export function withRoles(
  { roles: _, ...state }: StoredUserState,
  all: readonly Role[],
): StoredUserState {
  const roles = all.filter((role, at) => all.findIndex((each) => isSameRole(each, role)) === at);
  return roles.length === 0 ? state : { ...state, roles };
}

export function withoutSelectors({ selectors: _, ...state }: StoredUserState): StoredUserState {
  return state;
}
