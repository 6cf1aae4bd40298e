/**
 * Parses rules in Redis ACL syntax (see access.ts) and applies them to a user's state. Also formats
 * a state as rules that reproduce it when applied to a new user.
 */
import { hash as digest } from "node:crypto";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { parseNamespacePath } from "../../models/namespaces/namespace-path.ts";
import type { StoredUserState } from "./access.ts";
import {
  unrestrictedUserState,
  initialUserState,
  ruleSetsOf,
  withoutSelectors,
  withRoles,
} from "./access.ts";
import { roleNamesOf } from "./roles.ts";
import type { Role } from "./roles.ts";
import { isForAllKeys, asciiLowerCase, withKeyRule } from "./rule-set.ts";
import type { KeyRule, AclRules } from "./rule-set.ts";
import { isStoredPassword } from "./stored-password.ts";

/** The maximum number of rules of one kind per user, including the rules in selectors. */
const RULES_MAX = 1000;
/**
 * The separator between a selector's rules. In a binary string, \s would match non-ASCII bytes too.
 */
const blanks = /[\t-\r ]+/;

/** The keyword rules for commands, keys and channels, and the state that each one sets. */
const setWords = new Map<string, Partial<AclRules>>([
  ["allcommands", { commands: unrestrictedUserState.commands }],
  ["nocommands", { commands: initialUserState.commands }],
  ["allkeys", { keys: unrestrictedUserState.keys }],
  ["resetkeys", { keys: [] }],
  ["allchannels", { channels: unrestrictedUserState.channels }],
  ["resetchannels", { channels: [] }],
]);

/** Looks up the commands ("get", "config|get") and categories that rules may name. */
export interface AclCommandCatalog {
  /** Returns the canonical name under which rules for the command are stored. */
  resolveAlias?(name: string): string | undefined;
  isCommand(name: string): boolean;
  isCategory(name: string): boolean;
  /** Returns true if the command supports first-argument rules such as "+select|0". */
  takesFirstArgument?(command: string): boolean;
  /** Returns true if a rule for the category fully overrides a rule for the command. */
  isWithin?(command: string, category: string): boolean;
}

/**
 * Converts the arguments of ACL SETUSER to rules, joining selectors that span several arguments.
 * Throws INVALID_ARGUMENT if a selector is not closed.
 */
export function joinAclSelectorArguments(words: readonly string[]): readonly string[] {
  const rules: string[] = [];
  let open: string[] = [];
  for (const word of words) {
    open.push(word);
    if (open[0]?.startsWith("(") === true && !word.endsWith(")")) continue;
    rules.push(open.join(" "));
    open = [];
  }
  if (open[0] === undefined) return rules;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Unmatched parenthesis in acl selector starting at '${redactRule(open[0])}'.`,
  );
}

/**
 * Returns the user's state after applying a rule. Throws INVALID_ARGUMENT with Redis's message if
 * the rule is invalid.
 */
export function applyAclRule(
  state: StoredUserState,
  rule: string,
  names: AclCommandCatalog,
): StoredUserState {
  try {
    const next = wordRule(state, rule.toLowerCase()) ?? prefixRule(state, rule, names);
    checkCounts(ruleSetsOf(next));
    checkCount(Math.max(next.passwords.length, next.namespaces.length, next.roles?.length ?? 0));
    return next;
  } catch (error) {
    if (!(error instanceof InvalidAclRuleError)) throw error;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Error in ACL SETUSER modifier '${redactRule(rule)}': ${error.message}`,
    );
  }
}

/** Redacts the password in a rule, including a password that was put in a selector by mistake. */
function redactRule(rule: string): string {
  return rule.replace(/^(\(|\([^]*?\s)??([<>])[^]*/, "$1$2...");
}

function checkCounts(sets: readonly AclRules[]): void {
  for (const kind of ["commands", "keys", "channels"] as const) {
    checkCount(sets.reduce((count, rules) => count + rules[kind].length, 0));
  }
}

function checkCount(count: number): void {
  if (count > RULES_MAX) throw new InvalidAclRuleError(`At most ${RULES_MAX} rules of a kind`);
}

class InvalidAclRuleError extends Error {}

function wordRule(state: StoredUserState, word: string): StoredUserState | undefined {
  switch (word) {
    case "on":
    case "off":
      return { ...state, isOn: word === "on" };
    case "nopass":
      return { ...state, noPassword: true, passwords: [] };
    case "resetpass":
      return { ...state, noPassword: false, passwords: [] };
    case "allnamespaces":
      return { ...state, namespaces: unrestrictedUserState.namespaces };
    case "resetnamespaces":
      return { ...state, namespaces: [] };
    // Redis prints these flags in ACL LIST, so they are accepted and ignored.
    case "sanitize-payload":
    case "skip-sanitize-payload":
      return state;
    case "clearselectors":
      return withoutSelectors(state);
    case "resetroles":
      return withRoles(state, []);
    case "resethome":
      return withoutHome(state);
    case "reset":
      return initialUserState;
    default:
      return undefined;
  }
}

function prefixRule(
  state: StoredUserState,
  rule: string,
  names: AclCommandCatalog,
): StoredUserState {
  const rest = rule.slice(1);
  if (rule.startsWith("ns:")) {
    return { ...state, namespaces: withPattern(state.namespaces, rule.slice(3)) };
  }
  if (rule.startsWith("role:")) return withRoles(state, [...(state.roles ?? []), roleOf(rule)]);
  if (rule.startsWith("home:")) return { ...state, home: checkedHome(rule.slice(5)) };
  switch (rule[0]) {
    case ">":
      return withPassword(state, passwordHash(rest));
    case "#":
      return withPassword(state, checkedHash(rest));
    case "<":
      return withoutPassword(state, passwordHash(rest));
    case "!":
      return withoutPassword(state, checkedHash(rest));
    case "(":
      return { ...state, selectors: [...(state.selectors ?? []), selectorOf(rule, names)] };
    default:
      return { ...state, ...setRule(state, rule, names) };
  }
}

/** Applies a command, key or channel rule and returns the changed fields. */
function setRule(rules: AclRules, rule: string, names: AclCommandCatalog): Partial<AclRules> {
  const word = setWords.get(rule.toLowerCase());
  if (word !== undefined) return word;
  const rest = rule.slice(1);
  switch (rule[0]) {
    case "+":
    case "-":
      return { commands: withCommand(rules.commands, asciiLowerCase(rule), names) };
    case "~":
      return { keys: withKeys(rules.keys, { pattern: rest, read: true, write: true }) };
    case "%":
      return { keys: withKeys(rules.keys, keyRule(rest)) };
    case "&":
      return { channels: withPattern(rules.channels, rest) };
    default:
      throw new InvalidAclRuleError("Syntax error");
  }
}

/** Parses a selector of the form "(rule …)". A selector starts with no permissions. */
function selectorOf(text: string, names: AclCommandCatalog): AclRules {
  if (!text.endsWith(")")) throw new InvalidAclRuleError("Syntax error");
  // Reject quotes and NULs. Redis strips quotes and stops at a NUL, so the same pattern would match
  // different keys here.
  if (/["'\0]/.test(text)) {
    throw new InvalidAclRuleError(
      "Syntax error: a selector must have no quotes or null characters",
    );
  }
  let selector: AclRules = { commands: initialUserState.commands, keys: [], channels: [] };
  for (const rule of text.slice(1, -1).split(blanks)) {
    if (/^(?:ns:|home:|(?:all|reset)namespaces$|resethome$)/i.test(rule)) {
      throw new InvalidAclRuleError(
        "Syntax error: namespaces belong to the user, not to a selector",
      );
    }
    if (rule !== "") selector = { ...selector, ...setRule(selector, rule, names) };
    checkCounts([selector]);
  }
  return selector;
}

/** Parses a rule of the form "role:name@database". */
function roleOf(rule: string): Role {
  const [, name = "", database = ""] = /^role:(\w+)@([^\t-\r .\0]{1,255})$/.exec(rule) ?? [];
  if (roleNamesOf(database).includes(name)) return { name, database };
  throw new InvalidAclRuleError("Unknown role: expected a built-in role, as in role:dbAdmin@shop");
}

export function describeRoles({ roles = [] }: StoredUserState): readonly string[] {
  return roles.map(({ name, database }) => `role:${name}@${database}`);
}

function withoutHome({ home: _, ...state }: StoredUserState): StoredUserState {
  return state;
}

/** Validates the syntax of a home namespace. Permission is checked later, on each use. */
function checkedHome(name: string): string {
  try {
    parseNamespacePath(Buffer.from(name, "latin1").toString("utf8"));
    return name;
  } catch (error) {
    throw new InvalidAclRuleError(toCronosError(error).message);
  }
}

/** Returns the hexadecimal SHA-256 by which rules identify a password. */
export function passwordHash(password: string): string {
  return digest("sha256", Buffer.from(password, "latin1"));
}

/** A password mentioned in a change: its SHA-256 and, if known, its plain text. */
export interface SuppliedPassword {
  readonly sha256: string;
  readonly text?: string;
}

export function toSuppliedPassword(password: string): SuppliedPassword {
  return { sha256: passwordHash(password), text: password };
}

/** Returns the password that a rule adds or removes, or undefined for other rules. */
export function passwordInRule(rule: string): SuppliedPassword | undefined {
  if (/^[<>]/.test(rule)) return toSuppliedPassword(rule.slice(1));
  const sha256 = /^[#!]([0-9a-f]{64})$/.exec(rule)?.[1];
  return sha256 === undefined ? undefined : { sha256 };
}

function checkedHash(hash: string): string {
  if (/^[0-9a-f]{64}$/.test(hash) || isStoredPassword(hash)) return hash;
  throw new InvalidAclRuleError(
    "The password hash must be exactly 64 characters and contain only lowercase hexadecimal " +
      "characters",
  );
}

function withPassword(state: StoredUserState, hash: string): StoredUserState {
  const others = state.passwords.filter((each) => each !== hash);
  return { ...state, noPassword: false, passwords: [...others, hash] };
}

function withoutPassword(state: StoredUserState, hash: string): StoredUserState {
  if (!state.passwords.includes(hash)) {
    throw new InvalidAclRuleError(
      "The password you are trying to remove from the user does not exist",
    );
  }
  return { ...state, passwords: state.passwords.filter((each) => each !== hash) };
}

/** Appends a command rule and removes the earlier rules that it overrides. */
function withCommand(
  rules: readonly string[],
  text: string,
  names: AclCommandCatalog,
): readonly string[] {
  const target = names.resolveAlias?.(text.slice(1)) ?? text.slice(1);
  const rule = text.charAt(0) + target;
  if (target === "@all") return [rule];
  const category = target.startsWith("@") ? target.slice(1) : undefined;
  const isKnown = category === undefined ? names.isCommand(target) : names.isCategory(category);
  if (!isKnown) checkFirstArgument(rule, names);
  const others = rules.filter((each) => {
    const other = each.slice(1);
    if (other === target || other.startsWith(`${target}|`)) return false;
    if (category === undefined || other.startsWith("@")) return true;
    const [command = ""] = other.split("|");
    return !names.isWithin?.(names.takesFirstArgument?.(command) ? command : other, category);
  });
  const [first = ""] = others;
  // Drop a "+" rule that follows "+@all" with no "-" rule in between, since it is redundant.
  // Likewise drop a "-" rule after "-@all".
  const isAlike = /^.@all$/.test(first) && others.every((each) => each[0] === first[0]);
  return isAlike && rule[0] === first[0] ? [first] : [...others, rule];
}

/**
 * Throws unless the rule allows a command for one first argument. Rules cannot deny by argument.
 */
function checkFirstArgument(rule: string, names: AclCommandCatalog): void {
  const [command = "", word, more] = rule.slice(1).split("|", 3);
  if (more !== undefined && names.isCommand(`${command}|${word}`)) {
    throw new InvalidAclRuleError("Allowing first-arg of a subcommand is not supported");
  }
  const isForArgument = rule.startsWith("+") && word !== undefined && more === undefined;
  if (!isForArgument || names.takesFirstArgument?.(command) !== true) {
    throw new InvalidAclRuleError("Unknown command or category name in ACL");
  }
  if (word === "" || blanks.test(word)) throw new InvalidAclRuleError("Syntax error");
}

/**
 * Parses the part of a key rule after "%". As in Redis, "~" is optional if the pattern is empty.
 */
function keyRule(text: string): KeyRule {
  const [, modes = "", pattern = ""] = /^([RW]{1,2})(?:~([^]*))?$/i.exec(text) ?? [];
  if (modes === "") throw new InvalidAclRuleError("Syntax error");
  return { pattern, read: /r/i.test(modes), write: /w/i.test(modes) };
}

function withKeys(rules: readonly KeyRule[], rule: KeyRule): readonly KeyRule[] {
  if (isForAllKeys(rule)) return unrestrictedUserState.keys;
  if (rules.some(isForAllKeys)) {
    throw new InvalidAclRuleError(
      "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not " +
        "have any effect. Try 'resetkeys' to start with an empty list of patterns",
    );
  }
  const all = withKeyRule(rules, rule);
  return all.some(isForAllKeys) ? unrestrictedUserState.keys : all;
}

function withPattern(patterns: readonly string[], pattern: string): readonly string[] {
  if (pattern === "*") return ["*"];
  if (patterns.includes("*")) {
    throw new InvalidAclRuleError("Adding a pattern after the * pattern does not have any effect");
  }
  return [...patterns.filter((each) => each !== pattern), pattern];
}

/** Formats a key rule in ACL syntax. */
export function describeKeyRule({ pattern, read, write }: KeyRule): string {
  if (read && write) return `~${pattern}`;
  return `%${read ? "R" : "W"}~${pattern}`;
}

/** Formats a user's state as the rules that reproduce it when applied to a new user. */
export function formatUserAsAclRules(state: StoredUserState): string {
  const { isOn, noPassword, passwords, commands, namespaces, home, selectors = [] } = state;
  return [
    isOn ? "on" : "off",
    ...(noPassword ? ["nopass"] : []),
    ...passwords.map((hash) => `#${hash}`),
    ...describePatterns(state),
    "resetnamespaces",
    ...namespaces.map((pattern) => `ns:${pattern}`),
    ...(home === undefined ? [] : [`home:${home}`]),
    ...describeRoles(state),
    ...commands,
    ...selectors.map((each) => `(${[...describePatterns(each), ...each.commands].join(" ")})`),
  ].join(" ");
}

function describePatterns({ keys, channels }: AclRules): readonly string[] {
  return [
    ...keys.map(describeKeyRule),
    ...(channels.includes("*") ? [] : ["resetchannels"]),
    ...channels.map((pattern) => `&${pattern}`),
  ];
}
