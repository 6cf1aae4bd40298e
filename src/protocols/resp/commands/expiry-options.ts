/** Parses the expiry options of SET, GETEX, EXPIRE and related commands. */
import { INT64_MAX, isInt64 } from "../../../base/bigints.ts";
import type { ExpireCondition } from "../../../models/keys/generic.ts";
import { parseInt64 } from "../../../models/keys/numbers.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import { argumentAt, upperCaseArgumentAt } from "./arguments.ts";

/** The unit and origin of an expiry argument. */
export interface ExpiryFormat {
  readonly unitMs: 1 | 1000;
  /** Whether the value is a Unix time rather than a duration from now. */
  readonly absolute: boolean;
}

const timeForms: ReadonlyMap<string, ExpiryFormat> = new Map([
  ["EX", { unitMs: 1000, absolute: false }],
  ["PX", { unitMs: 1, absolute: false }],
  ["EXAT", { unitMs: 1000, absolute: true }],
  ["PXAT", { unitMs: 1, absolute: true }],
]);

export interface ParsedSetOptions {
  /** The unparsed expiry argument, if any. */
  time: Buffer | undefined;
  form: ExpiryFormat | undefined;
  only: "present" | "absent" | undefined;
  get: boolean;
  keep: boolean;
  persist: boolean;
}

/** Parses the options of SET or GETEX, starting at `args[from]`. Throws on a syntax error. */
export function parseSetOptions(
  args: readonly Buffer[],
  from: number,
  command: "set" | "getex",
): ParsedSetOptions {
  const words: ParsedSetOptions = {
    time: undefined,
    form: undefined,
    only: undefined,
    get: false,
    keep: false,
    persist: false,
  };
  for (let at = from; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    const form = timeForms.get(word);
    if (form !== undefined && at + 1 < args.length && mayHave(words, form)) {
      words.form = form;
      words.time = argumentAt(args, ++at);
    } else if (!applyOptionKeyword(words, word, command)) throw syntaxError();
  }
  return words;
}

/**
 * Whether an expiry option is allowed here. The same option may repeat, and the last value wins.
 */
function mayHave(words: ParsedSetOptions, form: ExpiryFormat): boolean {
  return (words.form === undefined || words.form === form) && !words.keep && !words.persist;
}

function applyOptionKeyword(
  words: ParsedSetOptions,
  word: string,
  command: "set" | "getex",
): boolean {
  if (command === "getex") {
    if (word !== "PERSIST" || words.form !== undefined) return false;
    words.persist = true;
    return true;
  }
  if (word === "NX" && words.only !== "present") words.only = "absent";
  else if (word === "XX" && words.only !== "absent") words.only = "present";
  else if (word === "GET") words.get = true;
  else if (word === "KEEPTTL" && words.form === undefined) words.keep = true;
  else return false;
  return true;
}

export interface ExpiryParseContext {
  readonly form: ExpiryFormat;
  /** The current time, in Unix milliseconds. */
  readonly now: number;
  /** The command name for error messages. */
  readonly command: string;
}

/** Parses the expiry argument of a SET-like command into Unix milliseconds. It must be positive. */
export function parsePositiveExpiry(
  text: Buffer,
  { form, now, command }: ExpiryParseContext,
): number {
  const value = parseInt64(text);
  if (value <= 0n) throw invalidExpireTimeError(command);
  return expiryToUnixMs(value, { form, now, command });
}

/** Converts an expiry argument to Unix milliseconds. The result may be in the past. */
export function expiryToUnixMs(value: bigint, { form, now, command }: ExpiryParseContext): number {
  const ms = value * BigInt(form.unitMs);
  const at = form.absolute ? ms : ms + BigInt(now);
  if (!isInt64(ms) || at > INT64_MAX) throw invalidExpireTimeError(command);
  // Clamp the time to the storable range, 1970 to the year 10889. Earlier times have expired
  // anyway.
  return Math.max(1, Math.min(Number(at), KEY_U48_MAX));
}

export function invalidExpireTimeError(command: string): ReplyError {
  return new ReplyError(`ERR invalid expire time in '${command}' command`);
}

/** Parses the NX, XX, GT and LT options of the EXPIRE commands, starting at `args[from]`. */
export function parseExpireCondition(args: readonly Buffer[], from: number): ExpireCondition {
  const condition = { onlyNone: false, onlySome: false, onlyLater: false, onlyEarlier: false };
  for (let at = from; at < args.length; at++) {
    const word = upperCaseArgumentAt(args, at);
    if (word === "NX") condition.onlyNone = true;
    else if (word === "XX") condition.onlySome = true;
    else if (word === "GT") condition.onlyLater = true;
    else if (word === "LT") condition.onlyEarlier = true;
    else throw new ReplyError(`ERR Unsupported option ${argumentAt(args, at).toString("latin1")}`);
  }
  const { onlyNone, onlySome, onlyLater, onlyEarlier } = condition;
  if (onlyNone && (onlySome || onlyLater || onlyEarlier)) {
    throw new ReplyError("ERR NX and XX, GT or LT options at the same time are not compatible");
  }
  if (onlyLater && onlyEarlier) {
    throw new ReplyError("ERR GT and LT options at the same time are not compatible");
  }
  return condition;
}
