/**
 * Reads the tokens of a query for the parser: one by one, with up to three taken back. It inserts
 * the values of bound parameters and creates the error that names what was found.
 */
import { maskedUrl } from "../base/masked-url.ts";
import { nearestName } from "../base/nearest-name.ts";
import { bindParameters } from "./bind-parameters.ts";
import type { BoundValue, QueryParameters } from "./bind-parameters.ts";
import { ParseError, placeOf } from "./parse-error.ts";
import { Scanner } from "./scanner.ts";
import { tokenName } from "./token.ts";
import type { Token, TokenKind } from "./token.ts";

/** Most tokens that can be taken back in a row. */
const REWIND_MAX = 3;
/** Deepest nesting of parentheses, calls and subqueries: each level costs stack. */
const DEPTH_MAX = 200;

export class TokenCursor {
  readonly #scanner: Scanner;
  readonly #parameters: ReadonlyMap<string, BoundValue>;
  /** A ring of the last tokens; the last #rewound of them are read again. */
  readonly #recent: Token[] = [];
  #scanned = 0;
  #rewound = 0;
  #depth = 0;

  constructor(text: string, parameters: QueryParameters = {}) {
    this.#scanner = new Scanner(text);
    this.#parameters = bindParameters(parameters);
  }

  /** The next token, white space and comments too. */
  scan(): Token {
    return this.#bound(this.#again() ?? this.#keep(this.#scanner.scan()));
  }

  /** The next token but white space and comments. */
  next(): Token {
    for (;;) {
      const token = this.scan();
      if (token.kind !== "WS" && token.kind !== "COMMENT") return token;
    }
  }

  /** The next token read as a regular expression, unless it was taken back. */
  scanRegex(): Token {
    return this.#bound(this.#again() ?? this.#keep(this.#scanner.scanRegex()));
  }

  /** Undoes the last next(). */
  back(): void {
    this.#rewound++;
  }

  /** The next token of next(), left where it is; what white space was before it is gone. */
  peek(): Token {
    const token = this.next();
    this.back();
    return token;
  }

  /** The character after all tokens read so far, those taken back included. */
  peekChar(): string {
    return this.#scanner.peek();
  }

  /** Reads the next token if it is of this kind. */
  accept(kind: TokenKind): boolean {
    const token = this.next();
    if (token.kind === kind) return true;
    this.back();
    return false;
  }

  /** Reads tokens of these kinds, in this order. */
  expect(...kinds: readonly TokenKind[]): void {
    for (const kind of kinds) {
      const token = this.next();
      if (token.kind !== kind) throw this.unexpected(token, kind);
    }
  }

  /** A parameter without a value, or one whose token says what is wrong with its value. */
  parameterFault(token: Token): ParseError {
    const name = token.text.startsWith("$") ? token.text.slice(1) : token.text;
    return new ParseError(name === "" ? "empty bound parameter" : `missing parameter: ${name}`);
  }

  /** found X, expected A, B at line 1, char N. */
  unexpected(found: Token, ...expected: readonly string[]): ParseError {
    const list = expected.join(", ");
    // It may be the URL of a subscription.
    return this.error(`found ${maskedUrl(tokenName(found))}, expected ${list}`, found);
  }

  /**
   * The same for a word that begins something: clients know the list of 1.x, so words of our own
   * are in it only if one of them may be meant.
   */
  unexpectedWord(
    found: Token,
    { words, ours }: { readonly words: readonly string[]; readonly ours: readonly string[] },
  ): ParseError {
    const isOurs = nearestName(tokenName(found), ours) !== undefined;
    return this.unexpected(found, ...words, ...(isOurs ? ours : []));
  }

  /** A message with the place of a token. */
  error(message: string, at: Token): ParseError {
    return new ParseError(`${message} at ${this.placeOf(at)}`);
  }

  placeOf(token: Token): string {
    return placeOf(this.#scanner.text, token.at);
  }

  /** Runs `parse` one level deeper; rejects what is nested too deep. */
  nested<T>(parse: () => T): T {
    if (this.#depth >= DEPTH_MAX) {
      throw new ParseError(`nested too deeply: at most ${DEPTH_MAX} levels are supported`);
    }
    this.#depth++;
    try {
      return parse();
    } finally {
      this.#depth--;
    }
  }

  #again(): Token | undefined {
    if (this.#rewound === 0) return undefined;
    return this.#recent[(this.#scanned - this.#rewound--) % REWIND_MAX];
  }

  #keep(token: Token): Token {
    this.#recent[this.#scanned++ % REWIND_MAX] = token;
    return token;
  }

  #bound(token: Token): Token {
    if (token.kind !== "BOUNDPARAM") return token;
    const value = this.#parameters.get(token.text.slice(1));
    if (value === undefined) return token;
    return { ...token, kind: value.kind, text: value.text, isQuoted: true };
  }
}
