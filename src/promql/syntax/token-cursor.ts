/** The state of the parser: the next token, the nesting depth and the compiled patterns. */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import { PatternCompiler } from "../label-matcher.ts";
import { scan } from "./scan.ts";
import type { Token } from "./scan.ts";
import { syntaxError } from "./syntax-error.ts";
import type { Positioned } from "./syntax-error.ts";

/** Bounds the recursion of the parser and the evaluator. */
const DEPTH_MAX = 256;

export function checkDepth(at: Positioned, depth: number): void {
  if (depth <= DEPTH_MAX) return;
  throw syntaxError(at, `the query is nested too deeply, expected at most ${DEPTH_MAX} levels`);
}

export class TokenCursor {
  readonly patterns = new PatternCompiler();
  readonly #tokens: readonly Token[];
  #index = 0;
  #depth = 0;

  constructor(query: string) {
    this.#tokens = scan(query);
  }

  peek(ahead = 0): Token {
    return this.#tokens[this.#index + ahead] ?? must(this.#tokens.at(-1));
  }

  next(): Token {
    const token = this.peek();
    this.#index++;
    return token;
  }

  /** Consumes the next token if it is one of these symbols or keywords, in any letter case. */
  accept<const T extends string>(...texts: readonly T[]): T | undefined {
    const next = this.peek().text.toLowerCase();
    const found = texts.find((text) => text === next);
    if (found !== undefined) this.#index++;
    return found;
  }

  /** Consumes these symbols in order. */
  expect(...symbols: readonly string[]): void {
    for (const symbol of symbols) if (!this.accept(symbol)) throw this.unexpected(`"${symbol}"`);
  }

  /** Parses a list with commas between a pair of brackets. A trailing comma is allowed. */
  list<T>(brackets: "()" | "{}", parseItem: () => T): T[] {
    const close = brackets.charAt(1);
    const items: T[] = [];
    this.expect(brackets.charAt(0));
    while (!this.accept(close)) {
      items.push(parseItem());
      if (!this.accept(",") && this.peek().text !== close)
        throw this.unexpected(`"," or "${close}"`);
    }
    return items;
  }

  /** Every recursive rule of the grammar goes through this method. */
  nested<T>(parse: () => T): T {
    checkDepth(this.peek(), ++this.#depth);
    const result = parse();
    this.#depth--;
    return result;
  }

  unexpected(expected: string): CronosError {
    const token = this.peek();
    const found = token.kind === "end" ? "the end of the query" : abbreviateValue(token.text);
    return syntaxError(token, `found ${found}, expected ${expected}`);
  }
}
