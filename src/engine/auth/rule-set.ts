/**
 * Evaluates one set of command, key and channel rules: either a user's root rules or a selector.
 * The last command rule that matches a command decides whether it is allowed.
 */
import { globMatches } from "../../base/glob.ts";
import type { AccessRequest, AccessDenial, RequestedCommand } from "./access-request.ts";
import { rangeCovers, allowedRangesHint, rangeOfPattern, formatKeyRange } from "./key-range.ts";
import type { PrefixRange } from "./key-range.ts";
import type { RequestedKeyAccess } from "./key-use.ts";

/** A key pattern and the access that it grants to matching keys. */
export interface KeyRule {
  readonly pattern: string;
  readonly read: boolean;
  readonly write: boolean;
}

/** The stored form of a rule set. */
export interface AclRules {
  /** The command rules in order, such as "+get", "-@write" or "+select|0". */
  readonly commands: readonly string[];
  readonly keys: readonly KeyRule[];
  readonly channels: readonly string[];
}

/** The reason a rule set denied a request, and the number of checks that passed before. */
export interface RuleSetDenial {
  readonly denial: AccessDenial;
  readonly passed: number;
}

/** The cached decision for a command that has the given categories. */
interface CommandDecision {
  readonly categories: readonly string[];
  readonly isAllowed: boolean;
  /** The first arguments, in lower case, that allow the command even if `isAllowed` is false. */
  readonly firstArguments: readonly string[];
}

/**
 * A worker acknowledges and stores steps in transactions, which give no access by themselves. So
 * its commands also allow those of transactions, unless a rule denies them.
 */
const transactionCommands: ReadonlySet<string> = new Set(["begin", "commit", "rollback"]);
const workerCommands: readonly RequestedCommand[] = ["event.ack", "workflow.step"].map(
  (command) => {
    return { command, categories: ["write", "event", "slow"] };
  },
);

export class CompiledAclRules {
  readonly #commands: readonly string[];
  readonly #channels: readonly string[];
  /** The key rules, merged to one per pattern. Earlier versions stored "%R~a %W~a" as two rules. */
  readonly #keys: readonly KeyRule[];
  /**
   * Caches the latest decision for each command, so its size is bounded by the number of commands.
   * An entry records its categories because they can differ between protocols.
   */
  readonly #allowed = new Map<string, CommandDecision>();

  constructor({ commands, keys, channels }: AclRules) {
    this.#commands = commands;
    this.#channels = channels;
    this.#keys = keys.reduce(withKeyRule, []);
  }

  /** Returns true if the set allows everything, disregarding rules that match `isIgnored`. */
  allowsAll(isIgnored: (rule: string) => boolean): boolean {
    return (
      this.#commands[0] === "+@all" &&
      this.#commands.every((rule) => rule.startsWith("+") || isIgnored(rule)) &&
      this.#keys.some(isForAllKeys) &&
      this.#channels.includes("*")
    );
  }

  mayRun(request: RequestedCommand & Pick<AccessRequest, "firstArgument" | "uses">): boolean {
    const { isAllowed, firstArguments } = this.#allowedOf(request);
    if (isAllowed || firstArguments.length === 0) return isAllowed;
    const first = request.firstArgument ?? request.uses?.[0]?.key;
    return first !== undefined && firstArguments.includes(asciiLowerCase(first));
  }

  /**
   * Checks the keys, ranges and channels of a request that has passed mayRun(). Returns the first
   * denial, or undefined if the request is allowed.
   */
  firstDenial(request: AccessRequest): RuleSetDenial | undefined {
    const { keys, reads, writes, uses = [], ranges = [], channels, includes = [] } = request;
    let passed = 0;
    const denied = (denial: AccessDenial): RuleSetDenial => ({ denial, passed });
    for (const key of keys) {
      if (!this.mayUse({ key, reads, writes })) return denied({ reason: "key", object: key });
      passed++;
    }
    for (const use of uses) {
      if (!this.mayUse(use)) return denied({ reason: "key", object: use.key });
      passed++;
    }
    for (const range of ranges) {
      const allowed = this.rangesFor(request);
      if (!allowed.some((each) => rangeCovers(each, range))) {
        return denied({
          reason: "key",
          object: formatKeyRange(range),
          hint: allowedRangesHint(allowed),
        });
      }
      passed++;
    }
    for (const object of channels) {
      if (!this.mayUseChannel(object, request.arePatterns))
        return denied({ reason: "channel", object });
      passed++;
    }
    const done = includes.find((each) => this.#lastRule(each) === `-${each.command}`);
    if (done !== undefined) return denied({ reason: "command", object: done.command });
    if (request.changesAllTopics !== true || this.#mayChangeAll) return undefined;
    return denied({ reason: "key", object: "*", hint: "name a topic" });
  }

  /**
   * Returns true if the channel is allowed. A pattern is allowed only if it equals one of the rules
   * or all channels are allowed.
   */
  mayUseChannel(channel: string, isPattern: boolean): boolean {
    if (isPattern) return this.#channels.includes("*") || this.#channels.includes(channel);
    return this.#channels.some((pattern) => globMatches(pattern, channel));
  }

  /** Returns true if a key pattern grants the requested access to the key. */
  mayUse({ key, reads, writes }: RequestedKeyAccess): boolean {
    return this.#keys.some((rule) => {
      return (rule.read || !reads) && (rule.write || !writes) && globMatches(rule.pattern, key);
    });
  }

  /** Returns the key ranges that permit this access mode, widest first. */
  rangesFor({
    reads,
    writes,
  }: Pick<RequestedKeyAccess, "reads" | "writes">): readonly PrefixRange[] {
    const rules = this.#keys.filter((rule) => {
      return (rule.read || !reads) && (rule.write || !writes);
    });
    const ranges = rules.flatMap(({ pattern }) => rangeOfPattern(pattern) ?? []);
    return ranges.toSorted((a, b) => a.begin.length - b.begin.length);
  }

  get #mayChangeAll(): boolean {
    return this.#keys.some(({ pattern, write }) => write && /^\*+$/.test(pattern));
  }

  #allowedOf(request: RequestedCommand): CommandDecision {
    const { command, categories, rules } = request;
    const name = rules === undefined ? command : `${command} ${rules.join(" ")}`;
    const known = this.#allowed.get(name);
    if (known !== undefined && isSame(known.categories, categories)) return known;
    const start = `+${command}|`;
    const firstArguments = this.#commands
      .slice(this.#lastRuleAt(request) + 1)
      .flatMap((rule) => (rule.startsWith(start) ? [rule.slice(start.length)] : []));
    const allowed = { categories, isAllowed: this.#isAllowed(request), firstArguments };
    this.#allowed.set(name, allowed);
    return allowed;
  }

  #isAllowed(request: RequestedCommand): boolean {
    const rule = this.#lastRule(request);
    if (rule !== undefined && rule !== "-@all") return rule.startsWith("+");
    if (transactionCommands.has(request.command))
      return workerCommands.some((each) => this.#isAllowed(each));
    const { amountsTo = [] } = request;
    return (
      amountsTo.length > 0 &&
      amountsTo.every((categories) => {
        return this.#lastRule({ command: "", categories })?.startsWith("+") === true;
      })
    );
  }

  #lastRule(request: RequestedCommand): string | undefined {
    return this.#commands[this.#lastRuleAt(request)];
  }

  #lastRuleAt(request: RequestedCommand): number {
    return this.#commands.findLastIndex((rule) => {
      return ruleMatches(rule.slice(1), request) || request.rules?.includes(rule) === true;
    });
  }
}

/** Adds a key rule. Rules with the same pattern are merged, and their permissions are combined. */
export function withKeyRule(rules: readonly KeyRule[], rule: KeyRule): readonly KeyRule[] {
  const at = rules.findIndex(({ pattern }) => pattern === rule.pattern);
  const known = rules[at];
  if (known === undefined) return [...rules, rule];
  const { pattern, read, write } = rule;
  return rules.with(at, { pattern, read: known.read || read, write: known.write || write });
}

export function isForAllKeys({ pattern, read, write }: KeyRule): boolean {
  return pattern === "*" && read && write;
}

/** Lowercases only ASCII letters, because the other characters of a binary string are raw bytes. */
export function asciiLowerCase(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

function isSame(some: readonly string[], others: readonly string[]): boolean {
  if (some === others) return true;
  return some.length === others.length && some.every((each, at) => each === others[at]);
}

function ruleMatches(target: string, request: RequestedCommand): boolean {
  const { command, categories, needsOwnRule = false } = request;
  if (target === "@all" || target === command) return true;
  if (!target.startsWith("@")) return !needsOwnRule && command.startsWith(`${target}|`);
  return categories.includes(target.slice(1));
}
