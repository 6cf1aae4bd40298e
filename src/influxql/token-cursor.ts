/**
 * Supplies the tokens of a query to the parser, which can push back up to three of them. It also
 * substitutes bound parameters and creates the errors for unexpected tokens.
 */
import { redactUrlSecrets } from "../base/redact-url.ts";
import { nearestName } from "../base/nearest-name.ts";
import { bindParameters } from "./bind-parameters.ts";
import type { BoundParameterToken, QueryParameters } from "./bind-parameters.ts";
import { ParseError, formatTextPosition } from "./parse-error.ts";
import { Scanner } from "./scanner.ts";
import { tokenDisplayText } from "./token.ts";
import type { Token, TokenKind } from "./token.ts";

/** The maximum number of consecutive tokens that can be pushed back. */
const REWIND_MAX = 3;
/** The maximum nesting of parentheses, calls and subqueries, which bounds the stack depth. */
const DEPTH_MAX = 200;

export class TokenCursor {
  readonly #scanner: Scanner;
  readonly #parameters: ReadonlyMap<string, BoundParameterToken>;
  /**
   * A ring buffer of the most recent tokens. The last `#rewound` of them will be returned again.
   */
  readonly #recent: Token[] = [];
  #scanned = 0;
  #rewound = 0;
  #depth = 0;

  constructor(text: string, parameters: QueryParameters = {}) {
    this.#scanner = new Scanner(text);
    this.#parameters = bindParameters(parameters);
  }

  /** Returns the next token, including whitespace and comments. */
  scan(): Token {
    return this.#bound(this.#again() ?? this.#keep(this.#scanner.scan()));
  }

  /** Returns the next token, skipping whitespace and comments. */
  next(): Token {
    for (;;) {
      const token = this.scan();
      if (token.kind !== "WS" && token.kind !== "COMMENT") return token;
    }
  }

  /** Scans the next token as a regular expression. A pushed-back token is returned unchanged. */
  scanRegex(): Token {
    return this.#bound(this.#again() ?? this.#keep(this.#scanner.scanRegex()));
  }

  /** Pushes back the most recently read token. */
  back(): void {
    this.#rewound++;
  }

  /** Returns the next token without consuming it. Whitespace before it is consumed. */
  peek(): Token {
    const token = this.next();
    this.back();
    return token;
  }

  /** Returns the next unscanned character, which comes after any pushed-back tokens. */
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

  /** Creates the error for a bound parameter that is missing or has an invalid value. */
  parameterFault(token: Token): ParseError {
    const name = token.text.startsWith("$") ? token.text.slice(1) : token.text;
    return new ParseError(name === "" ? "empty bound parameter" : `missing parameter: ${name}`);
  }

  /** Creates an error of the form "found X, expected A, B at line 1, char N". */
  unexpected(found: Token, ...expected: readonly string[]): ParseError {
    const list = expected.join(", ");
    // Mask credentials, because the token may be the URL of a subscription.
    return this.error(
      `found ${redactUrlSecrets(tokenDisplayText(found))}, expected ${list}`,
      found,
    );
  }

  /**
   * Works like unexpected() for a statement's keyword. Clients expect the list of InfluxDB 1.x, so
   * our additional keywords are listed only if the token resembles one of them.
   */
  unexpectedWord(
    found: Token,
    { words, ours }: { readonly words: readonly string[]; readonly ours: readonly string[] },
  ): ParseError {
    const isOurs = nearestName(tokenDisplayText(found), ours) !== undefined;
    return this.unexpected(found, ...words, ...(isOurs ? ours : []));
  }

  /** Creates an error whose message ends with the position of a token. */
  error(message: string, at: Token): ParseError {
    return new ParseError(`${message} at ${this.positionOf(at)}`);
  }

  positionOf(token: Token): string {
    return formatTextPosition(this.#scanner.text, token.at);
  }

  /** Runs `parse` one nesting level deeper. Throws if the depth limit is exceeded. */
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
