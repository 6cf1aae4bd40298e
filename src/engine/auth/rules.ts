/**
 * Rules in the syntax of Redis' ACL (see access.ts): applied to what a user may do, and written out
 * again so that applying them to a new user gives the same.
 */
import { hash as digest } from "node:crypto";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { parsePath } from "../../models/namespaces/namespace-path.ts";
import type { AccessState } from "./access.ts";
import { everything, newUser, ruleSetsOf, withoutSelectors, withRoles } from "./access.ts";
import { roleNamesOf } from "./roles.ts";
import type { Role } from "./roles.ts";
import { isForAllKeys, smallLetters, withKeyRule } from "./rule-set.ts";
import type { KeyRule, Rules } from "./rule-set.ts";
import { isStoredPassword } from "./stored-password.ts";

/** Rules of one kind that a user may have, with those of its selectors. */
const RULES_MAX = 1000;
/** What separates the rules of a selector. Text is binary, so \s would find more. */
const blanks = /[\t-\r ]+/;

/** Rules for commands, keys and channels that are one word. */
const setWords = new Map<string, Partial<Rules>>([
  ["allcommands", { commands: everything.commands }],
  ["nocommands", { commands: newUser.commands }],
  ["allkeys", { keys: everything.keys }],
  ["resetkeys", { keys: [] }],
  ["allchannels", { channels: everything.channels }],
  ["resetchannels", { channels: [] }],
]);

/** Returns which commands ("get", "config|get") and categories there are. */
export interface RuleNames {
  /** The name under which rules for a command are stored, given any of its names. */
  resolveAlias?(name: string): string | undefined;
  isCommand(name: string): boolean;
  isCategory(name: string): boolean;
  /** Whether it may be allowed for certain first arguments: "+select|0". */
  takesFirstArgument?(command: string): boolean;
  /** Whether a rule for the category decides about all that a rule for the command does. */
  isWithin?(command: string, category: string): boolean;
}

/**
 * The rules that the arguments of ACL SETUSER are: a selector may be spread over several. Throws
 * INVALID_ARGUMENT if one does not end.
 */
export function joinSelectors(words: readonly string[]): readonly string[] {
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
    `Unmatched parenthesis in acl selector starting at '${shownRule(open[0])}'.`,
  );
}

/** What a user may do after one more rule. Throws INVALID_ARGUMENT as Redis words it. */
export function applyRule(state: AccessState, rule: string, names: RuleNames): AccessState {
  try {
    const next = wordRule(state, rule.toLowerCase()) ?? prefixRule(state, rule, names);
    checkCounts(ruleSetsOf(next));
    checkCount(Math.max(next.passwords.length, next.namespaces.length, next.roles?.length ?? 0));
    return next;
  } catch (error) {
    if (!(error instanceof RuleFault)) throw error;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Error in ACL SETUSER modifier '${shownRule(rule)}': ${error.message}`,
    );
  }
}

/** Without a password, also one that was put into a selector by mistake. */
function shownRule(rule: string): string {
  return rule.replace(/^(\(|\([^]*?\s)??([<>])[^]*/, "$1$2...");
}

function checkCounts(sets: readonly Rules[]): void {
  for (const kind of ["commands", "keys", "channels"] as const) {
    checkCount(sets.reduce((count, rules) => count + rules[kind].length, 0));
  }
}

function checkCount(count: number): void {
  if (count > RULES_MAX) throw new RuleFault(`At most ${RULES_MAX} rules of a kind`);
}

class RuleFault extends Error {}

function wordRule(state: AccessState, word: string): AccessState | undefined {
  switch (word) {
    case "on":
    case "off":
      return { ...state, isOn: word === "on" };
    case "nopass":
      return { ...state, noPassword: true, passwords: [] };
    case "resetpass":
      return { ...state, noPassword: false, passwords: [] };
    case "allnamespaces":
      return { ...state, namespaces: everything.namespaces };
    case "resetnamespaces":
      return { ...state, namespaces: [] };
    // Redis writes these in ACL LIST. There are no payloads of RESTORE here.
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
      return newUser;
    default:
      return undefined;
  }
}

function prefixRule(state: AccessState, rule: string, names: RuleNames): AccessState {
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

/** What a rule for commands, keys or channels changes. */
function setRule(rules: Rules, rule: string, names: RuleNames): Partial<Rules> {
  const word = setWords.get(rule.toLowerCase());
  if (word !== undefined) return word;
  const rest = rule.slice(1);
  switch (rule[0]) {
    case "+":
    case "-":
      return { commands: withCommand(rules.commands, smallLetters(rule), names) };
    case "~":
      return { keys: withKeys(rules.keys, { pattern: rest, read: true, write: true }) };
    case "%":
      return { keys: withKeys(rules.keys, keyRule(rest)) };
    case "&":
      return { channels: withPattern(rules.channels, rest) };
    default:
      throw new RuleFault("Syntax error");
  }
}

/** Of "(rule …)". It begins with nothing allowed. */
function selectorOf(text: string, names: RuleNames): Rules {
  if (!text.endsWith(")")) throw new RuleFault("Syntax error");
  // Redis takes quotes away and stops at a null. As part of a pattern they would allow other keys.
  if (/["'\0]/.test(text)) {
    throw new RuleFault("Syntax error: a selector must have no quotes or null characters");
  }
  let selector: Rules = { commands: newUser.commands, keys: [], channels: [] };
  for (const rule of text.slice(1, -1).split(blanks)) {
    if (/^(?:ns:|home:|(?:all|reset)namespaces$|resethome$)/i.test(rule)) {
      throw new RuleFault("Syntax error: namespaces belong to the user, not to a selector");
    }
    if (rule !== "") selector = { ...selector, ...setRule(selector, rule, names) };
    checkCounts([selector]);
  }
  return selector;
}

/** Of "role:name@database". */
function roleOf(rule: string): Role {
  const [, name = "", database = ""] = /^role:(\w+)@([^\t-\r .\0]{1,255})$/.exec(rule) ?? [];
  if (roleNamesOf(database).includes(name)) return { name, database };
  throw new RuleFault("Unknown role: expected a built-in role, as in role:dbAdmin@shop");
}

export function describeRoles({ roles = [] }: AccessState): readonly string[] {
  return roles.map(({ name, database }) => `role:${name}@${database}`);
}

function withoutHome({ home: _, ...state }: AccessState): AccessState {
  return state;
}

/** A name, no pattern. Whether it may be used is checked when it is used, as for any namespace. */
function checkedHome(name: string): string {
  try {
    parsePath(Buffer.from(name, "latin1").toString("utf8"));
    return name;
  } catch (error) {
    throw new RuleFault(toCronosError(error).message);
  }
}

/** What rules know a password by: hexadecimal SHA-256. */
export function passwordHash(password: string): string {
  return digest("sha256", Buffer.from(password, "latin1"));
}

/** A password that a change is about: its SHA-256, and itself where that is known. */
export interface NamedPassword {
  readonly sha256: string;
  readonly text?: string;
}

export function named(password: string): NamedPassword {
  return { sha256: passwordHash(password), text: password };
}

/** The password that a rule is about, if it is about one. */
export function passwordNamed(rule: string): NamedPassword | undefined {
  if (/^[<>]/.test(rule)) return named(rule.slice(1));
  const sha256 = /^[#!]([0-9a-f]{64})$/.exec(rule)?.[1];
  return sha256 === undefined ? undefined : { sha256 };
}

function checkedHash(hash: string): string {
  if (/^[0-9a-f]{64}$/.test(hash) || isStoredPassword(hash)) return hash;
  throw new RuleFault(
    "The password hash must be exactly 64 characters and contain only lowercase hexadecimal " +
      "characters",
  );
}

function withPassword(state: AccessState, hash: string): AccessState {
  const others = state.passwords.filter((each) => each !== hash);
  return { ...state, noPassword: false, passwords: [...others, hash] };
}

function withoutPassword(state: AccessState, hash: string): AccessState {
  if (!state.passwords.includes(hash)) {
    throw new RuleFault("The password you are trying to remove from the user does not exist");
  }
  return { ...state, passwords: state.passwords.filter((each) => each !== hash) };
}

/** Adds a rule behind the others. Rules that no longer decide about anything are removed. */
function withCommand(rules: readonly string[], text: string, names: RuleNames): readonly string[] {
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
  // After "+@all", rules that allow more have no effect while nothing is denied; so with "-@all".
  const isAlike = /^.@all$/.test(first) && others.every((each) => each[0] === first[0]);
  return isAlike && rule[0] === first[0] ? [first] : [...others, rule];
}

/** Throws unless the rule allows a command for one first argument. None can be denied. */
function checkFirstArgument(rule: string, names: RuleNames): void {
  const [command = "", word, more] = rule.slice(1).split("|", 3);
  if (more !== undefined && names.isCommand(`${command}|${word}`)) {
    throw new RuleFault("Allowing first-arg of a subcommand is not supported");
  }
  const isForArgument = rule.startsWith("+") && word !== undefined && more === undefined;
  if (!isForArgument || names.takesFirstArgument?.(command) !== true) {
    throw new RuleFault("Unknown command or category name in ACL");
  }
  if (word === "" || blanks.test(word)) throw new RuleFault("Syntax error");
}

/** The rule after a %. As in Redis, the ~ may be missing before an empty pattern. */
function keyRule(text: string): KeyRule {
  const [, modes = "", pattern = ""] = /^([RW]{1,2})(?:~([^]*))?$/i.exec(text) ?? [];
  if (modes === "") throw new RuleFault("Syntax error");
  return { pattern, read: /r/i.test(modes), write: /w/i.test(modes) };
}

function withKeys(rules: readonly KeyRule[], rule: KeyRule): readonly KeyRule[] {
  if (isForAllKeys(rule)) return everything.keys;
  if (rules.some(isForAllKeys)) {
    throw new RuleFault(
      "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not " +
        "have any effect. Try 'resetkeys' to start with an empty list of patterns",
    );
  }
  const all = withKeyRule(rules, rule);
  return all.some(isForAllKeys) ? everything.keys : all;
}

function withPattern(patterns: readonly string[], pattern: string): readonly string[] {
  if (pattern === "*") return ["*"];
  if (patterns.includes("*")) {
    throw new RuleFault("Adding a pattern after the * pattern does not have any effect");
  }
  return [...patterns.filter((each) => each !== pattern), pattern];
}

/** A key rule as it is written. */
export function describeKeys({ pattern, read, write }: KeyRule): string {
  if (read && write) return `~${pattern}`;
  return `%${read ? "R" : "W"}~${pattern}`;
}

/** The rules that make this of a new user. */
export function describeAccess(state: AccessState): string {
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

function describePatterns({ keys, channels }: Rules): readonly string[] {
  return [
    ...keys.map(describeKeys),
    ...(channels.includes("*") ? [] : ["resetchannels"]),
    ...channels.map((pattern) => `&${pattern}`),
  ];
}
