/**
 * Parses the arguments of a built-in command. Each token is read as the first of these that fits:
 *
 *   --keyword [value]   the same as without dashes, for users who expect flags
 *   a required positional argument
 *   keyword [value]     a time or a duration may span several tokens
 *   name=value          a tag
 *   the next optional positional argument
 *
 * No token is ignored, because a dropped filter would make `cancel` affect more events than
 * intended.
 */
import { isUtf8 } from "node:buffer";
import { abbreviateValue, invalidFieldError } from "../../base/invalid-argument.ts";
import { editDistance, nearestName } from "../../base/nearest-name.ts";
import { parseSize } from "../../base/parse-size.ts";
import { ParsedArguments } from "./arguments.ts";
import type { ArgumentValue } from "./arguments.ts";
import { didYouMeanSuffix, usageError } from "./failures.ts";
import type { ParameterName, ParameterValueKind } from "./parameters.ts";
import { tokenFromArgument } from "./tokens.ts";
import type { Token } from "./tokens.ts";
import { continuesTimeExpression, parseUserDuration, parseUserTime } from "./parse-user-time.ts";
import {
  keywordParametersOf,
  builtinParameterByName,
  positionalParametersOf,
  usageOf,
} from "./builtin-grammar.ts";
import type { PositionalParameter } from "./builtin-grammar.ts";
import type { BuiltinCommand } from "./builtin-commands.ts";
import type { ShellTimeZone } from "./zone.ts";

export interface CurrentTimeAndZone {
  readonly now: number;
  readonly zone: ShellTimeZone;
}

interface NumberKind {
  readonly expected: string;
  readonly hasSeveralTokens?: true;
  read(text: string, moment: CurrentTimeAndZone): number | undefined;
}

const numberKinds: Readonly<Record<Exclude<ParameterValueKind, "text">, NumberKind>> = {
  count: { expected: "a whole number from 1", read: (text) => numberIf(/^[1-9]\d{0,14}$/, text) },
  integer: { expected: "a whole number", read: (text) => numberIf(/^[+-]?\d{1,15}$/, text) },
  rate: { expected: "a pace such as 10/s or 100/m", read: rateOf },
  amount: {
    expected: "a whole number from 1, or none",
    read: (text) => limitOf(text, numberIf(/^\d{1,15}$/, text)),
  },
  size: {
    expected: "a size such as 500KB or 10GB, or none",
    read: (text) => limitOf(text, parseSize(text)),
  },
  duration: {
    expected: "a duration such as 90s, 2h, 1h30m or 3 days",
    hasSeveralTokens: true,
    read: parseUserDuration,
  },
  time: {
    expected: "a time such as 18:00, tomorrow 9:00, friday 6pm, 2030-01-31 9:00 or RFC 3339",
    hasSeveralTokens: true,
    read: (text, moment) => parseUserTime(text, { ...moment, isAhead: true }),
  },
  bound: {
    expected: "a time such as 9:00, yesterday, 2h ago, +2h, 2030-01-31 9:00 or RFC 3339",
    hasSeveralTokens: true,
    read: (text, moment) => parseUserTime(text, { ...moment, isAhead: false }),
  },
};

const exclusivePairs: readonly (readonly [ParameterName, ParameterName])[] = [
  ["in", "at"],
  ["payload", "file"],
  ["group", "schedule"],
  ["next", "to"],
  ["last", "from"],
];

const tag = /^([\p{L}\p{N}_.:-]+)=/u;
const flag = /^--([a-z][a-zA-Z-]*)(?:=(.*))?$/s;

/** Parses the tokens. Throws INVALID_ARGUMENT if they are not valid for the command. */
export function readArguments(
  word: BuiltinCommand,
  tokens: readonly Token[],
  moment: CurrentTimeAndZone,
): ParsedArguments {
  const reader = new ArgumentReader(word, moment);
  reader.read(tokens);
  return reader.finish();
}

export class ArgumentReader {
  readonly given = new ParsedArguments();
  readonly #word: BuiltinCommand;
  readonly #moment: CurrentTimeAndZone;
  readonly #keywords: readonly ParameterName[];
  /** The positional parameters that have no value yet. */
  #positionals: readonly PositionalParameter[];
  /** The remaining tokens in reverse order, so that pop() returns the next one. */
  #tokens: Token[] = [];
  /**
   * The tokens that filled optional positional parameters. Any of them may be a mistyped keyword.
   */
  readonly #possibleTypos: string[] = [];
  /** The keyword at the end of the input whose value is missing, if any. */
  unfinished: ParameterName | undefined;

  constructor(word: BuiltinCommand, moment: CurrentTimeAndZone) {
    this.#word = word;
    this.#moment = moment;
    this.#keywords = keywordParametersOf(word);
    this.#positionals = positionalParametersOf(word);
  }

  get freePositionals(): readonly PositionalParameter[] {
    return this.#positionals;
  }

  read(tokens: readonly Token[]): void {
    this.#tokens = tokens.toReversed();
    for (let token = this.#tokens.pop(); token !== undefined; token = this.#tokens.pop()) {
      const bare = token.isQuoted ? "" : token.text;
      const keyword = this.#keywords.find((each) => each.toLowerCase() === bare.toLowerCase());
      if (flag.test(bare)) this.#flag(bare);
      else if (this.#positionals[0]?.isOptional === false) this.#positional(token);
      else if (keyword !== undefined) this.#clause(keyword);
      else if (this.#word.hasTags && tag.test(bare)) this.#tag(token);
      else this.#positional(token);
    }
  }

  finish(): ParsedArguments {
    const { given, unfinished } = this;
    if (unfinished !== undefined) {
      throw usageError(
        `${unfinished} needs a value: ${unfinished} ${builtinParameterByName(unfinished).form}`,
      );
    }
    const missing = this.#positionals.find(({ isOptional }) => !isOptional);
    if (missing !== undefined) {
      const { form } = builtinParameterByName(missing.name);
      throw usageError(`${form} is missing: ${usageOf(this.#word)}, as in: ${this.#word.example}`);
    }
    const both = exclusivePairs.find((pair) => pair.every((name) => given.has(name)));
    if (both !== undefined) throw usageError(`Specify either ${both.join(" or ")}, not both`);
    return given;
  }

  #flag(text: string): void {
    const [, name = "", value] = flag.exec(text) ?? [];
    const known = [...this.#keywords, "json", "yes"] as const;
    const keyword = known.find((each) => each === name);
    if (keyword === undefined) {
      const meant = nearestName(name, known);
      // The flag's value is omitted because it may be a password.
      throw usageError(`Unknown flag --${name}${didYouMeanSuffix(meant && `--${meant}`)}`);
    }
    if (value !== undefined) {
      if (builtinParameterByName(keyword).form === undefined)
        throw usageError(`Flag --${name} takes no value`);
      this.#tokens.push(tokenFromArgument(value));
    }
    this.#clause(keyword);
  }

  #clause(name: ParameterName): void {
    if (builtinParameterByName(name).form === undefined) return this.#set(name, true);
    const token = this.#tokens.pop();
    if (token === undefined) this.unfinished = name;
    else this.#set(name, this.#valueOf(name, token));
  }

  #tag(token: Token): void {
    const text = textOf("tag", token);
    const name = text.slice(0, text.indexOf("="));
    if (this.given.tags.has(name)) throw usageError(`The tag ${name} is given twice`);
    this.given.tags.set(name, text.slice(name.length + 1));
  }

  #positional(token: Token): void {
    const at = this.#positionals.findIndex((positional, index) => {
      return !isSkipped(positional, token, this.#positionals[index + 1]);
    });
    const positional = this.#positionals[at];
    if (positional === undefined) throw this.#surplus(token);
    if (positional.isOptional && !token.isQuoted) this.#possibleTypos.push(token.text);
    this.#positionals = this.#positionals.slice(at + 1);
    this.#set(positional.name, this.#valueOf(positional.name, token));
  }

  #set(name: ParameterName, value: ArgumentValue): void {
    if (this.given.has(name)) throw usageError(`${name} is given twice`);
    this.given.values.set(name, value);
    this.#positionals = this.#positionals.filter((positional) => positional.name !== name);
  }

  #valueOf(name: ParameterName, token: Token): ArgumentValue {
    if (name === "payload") return token;
    const { kind = "text", choices } = builtinParameterByName(name);
    let text = textOf(name, token);
    if (choices !== undefined && !choices.includes(text)) {
      throw invalidFieldError(
        name,
        text,
        choices.join(" or ") + didYouMeanSuffix(nearestName(text, choices)),
      );
    }
    if (kind === "text") {
      // Reject an empty value, so that an unset variable in a script cannot widen a filter.
      if (text === "") throw invalidFieldError(name, text, "at least one character");
      return token;
    }
    const { expected, hasSeveralTokens, read } = numberKinds[kind];
    for (let last = token; !last.isQuoted;) {
      const next = this.#tokens.at(-1);
      if (!hasSeveralTokens || next === undefined || next.isQuoted) break;
      if (!continuesTimeExpression(last.text, next.text)) break;
      text += ` ${next.text}`;
      last = next;
      this.#tokens.pop();
    }
    const value = read(text, this.#moment);
    if (value === undefined) throw invalidFieldError(name, text, expected);
    return value;
  }

  #surplus({ text }: Token): Error {
    const hints = [text, ...this.#possibleTypos.toReversed()].flatMap((typed) => {
      // Match short words more strictly, because most are within two edits of "in" or "at".
      const known = this.#keywords.filter((each) => typed.length > 3 || isNear(each, typed));
      const meant = nearestName(typed, known);
      return meant === undefined ? [] : [typed === text ? meant : `${meant} instead of ${typed}`];
    });
    const { name, example } = this.#word;
    const hint = didYouMeanSuffix(hints[0]) || `: see help ${name}, or this example: ${example}`;
    return usageError(`Unexpected ${abbreviateValue(text)} after ${name}${hint}`);
  }
}

/**
 * Returns true if an optional positional parameter is skipped because the token fits the next one.
 */
function isSkipped(
  { name, isOptional }: PositionalParameter,
  token: Token,
  next: PositionalParameter | undefined,
): boolean {
  if (!isOptional || next === undefined) return false;
  if (next.name === "payload") return !token.isQuoted && /^[{[]/.test(token.text);
  if (builtinParameterByName(name).choices === undefined) return false;
  const { choices, kind } = builtinParameterByName(next.name);
  return choices?.includes(token.text) ?? (kind === "count" && /^\d/.test(token.text));
}

function isNear(keyword: string, typed: string): boolean {
  return typed.length > 1 && keyword[0] === typed[0] && editDistance(keyword, typed) === 1;
}

function textOf(name: string, { bytes, text }: Token): string {
  if (!isUtf8(bytes)) throw invalidFieldError(name, text, "UTF-8");
  return text;
}

function numberIf(form: RegExp, text: string): number | undefined {
  return form.test(text) ? Number(text) : undefined;
}

/**
 * Maps "none" to 0, which means no limit. A typed 0 is rejected, because users would expect it to
 * allow nothing.
 */
function limitOf(text: string, amount: number | undefined): number | undefined {
  return text === "none" ? 0 : amount || undefined;
}

function rateOf(text: string): number | undefined {
  const [, amount, per = "s"] = /^(\d{1,12}(?:\.\d{1,6})?)(?:\/(\w+))?$/.exec(text) ?? [];
  const ms = parseUserDuration(/^\d/.test(per) ? per : `1${per}`) ?? 0;
  return Number(amount) > 0 && ms > 0 ? (Number(amount) * 1000) / ms : undefined;
}
