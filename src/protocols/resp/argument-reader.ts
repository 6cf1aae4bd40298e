/**
 * Reads the arguments of a command one after another.
 */
import { isUtf8 } from "node:buffer";
import { isKeyword } from "./commands/arguments.ts";
import { notAnIntegerError, ReplyError, syntaxError } from "./reply-error.ts";

export class ArgumentReader {
  readonly #args: readonly Buffer[];
  #at = 0;

  constructor(args: readonly Buffer[]) {
    this.#args = args;
  }

  /** The number of unread arguments. */
  get remaining(): number {
    return this.#args.length - this.#at;
  }

  bytes(): Buffer {
    const arg = this.#args[this.#at++];
    if (arg === undefined) throw syntaxError();
    return arg;
  }

  /**
   * Reads a string. Invalid UTF-8 is rejected, as replacement characters could make two names
   * equal.
   */
  text(): string {
    const bytes = this.bytes();
    if (!isUtf8(bytes)) throw new ReplyError("ERR text must be UTF-8");
    return bytes.toString("utf8");
  }

  /** Reads an integer in JavaScript's safe range. */
  integer(): number {
    const word = this.bytes().toString("latin1");
    const value = Number(word);
    if (!/^-?\d{1,16}$/.test(word) || !Number.isSafeInteger(value)) throw notAnIntegerError();
    return value;
  }

  /** Consumes the next argument if it equals the keyword, ignoring case. Returns whether it did. */
  takeKeyword(word: string): boolean {
    if (!isKeyword(this.#args[this.#at], word)) return false;
    this.#at++;
    return true;
  }

  /** Reads all remaining arguments as the key-value pairs of META. */
  pairs(): Record<string, string> {
    if (this.remaining === 0 || this.remaining % 2 !== 0) throw syntaxError();
    const entries: [string, string][] = [];
    while (this.remaining > 0) entries.push([this.text(), this.text()]);
    return Object.fromEntries(entries);
  }

  /** Reads all remaining arguments as NAME value pairs. Each name may appear at most once. */
  options(names: readonly string[]): ParsedCommandOptions {
    const found = new Map<string, ArgumentReader>();
    while (this.remaining > 0) {
      const name = this.bytes().toString("latin1").toUpperCase();
      if (!names.includes(name) || found.has(name) || this.remaining === 0) throw syntaxError();
      found.set(name, new ArgumentReader([this.bytes()]));
    }
    return new ParsedCommandOptions(found);
  }
}

/** The parsed options of a command, indexed by name. */
export class ParsedCommandOptions {
  readonly #found: ReadonlyMap<string, ArgumentReader>;

  constructor(found: ReadonlyMap<string, ArgumentReader>) {
    this.#found = found;
  }

  text(name: string): string | undefined {
    return this.#found.get(name)?.text();
  }

  /** Returns the option as a non-negative integer, or undefined if it was not given. */
  integer(name: string): number | undefined {
    const value = this.#found.get(name)?.integer();
    if (value !== undefined && value < 0) {
      throw new ReplyError(`ERR ${name} must be an integer of 0 or more`);
    }
    return value;
  }
}
