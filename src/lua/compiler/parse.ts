/**
 * Parses Lua with luaparse, and works around these differences from Lua 5.1:
 *
 * - Its tree omits parentheses, although `(f())` has one value where `f()` has several.
 * - It mistakes the string "end" for the keyword, so we make it drop the values of strings.
 * - It rejects a semicolon after `break`, and skips a first line that starts with `#!`.
 * - It has no resource limits.
 */
import luaparse from "luaparse";
import type { Chunk, Node } from "luaparse";
import { chargeAllocation, isStackOverflow, chargeSteps } from "../runtime/meter.ts";
import { luaErrorAt } from "../runtime/state.ts";
import type { LuaError } from "../runtime/state.ts";

/** The steps and memory that are charged for parsing and compiling one token. */
const TOKEN_STEPS = 100;
const TOKEN_BYTES = 500;
export const SOURCE_BYTES_MAX = 4 * 1024 * 1024;
/** Long brackets of this level are rejected, because lexing time grows with level × text length. */
const overlongBracket = `[${"=".repeat(128)}`;
const END_OF_FILE = 1;
const options = { luaVersion: "5.1", encodingMode: "none", comments: false } as const;
export const nestingTooDeepMessage = "chunk has too many syntax levels";

export interface ParsedChunk {
  readonly tree: Chunk;
  /** Maps the end offset of each token that precedes a `)` to the end offset of that `)`. */
  readonly closers: ReadonlyMap<number, number>;
}

export function syntaxError(chunk: string, line: number, message: string): LuaError {
  return luaErrorAt({ chunk, line, operands: [] }, message);
}

export function parse(source: string, chunk: string): ParsedChunk {
  if (source.length > SOURCE_BYTES_MAX) {
    const message = `chunk has ${source.length} bytes: expected at most ${SOURCE_BYTES_MAX}`;
    throw syntaxError(chunk, 1, message);
  }
  chargeSteps(10 * TOKEN_STEPS + 2 * source.length);
  if (source.includes(overlongBracket)) throw syntaxError(chunk, 1, "long bracket is too long");
  if (source.startsWith("#")) throw syntaxError(chunk, 1, "unexpected symbol near '#'");
  try {
    const { text, closers } = scan(source);
    return { tree: luaparse.parse(text, { ...options, locations: true, ranges: true }), closers };
  } catch (error) {
    if (isStackOverflow(error)) throw syntaxError(chunk, 1, nestingTooDeepMessage);
    if (!(error instanceof SyntaxError) || !("line" in error)) throw error;
    throw syntaxError(chunk, Number(error.line), toLuaErrorWording(error.message));
  }
}

function scan(source: string): Pick<ParsedChunk, "closers"> & { readonly text: string } {
  // Parse an empty text first to reset luaparse's last tokens, which its lexer's error messages
  // read.
  luaparse.parse("", options);
  const lexer = luaparse.parse(source, { ...options, wait: true });
  const closers = new Map<number, number>();
  const bytes = Buffer.from(source, "latin1");
  for (let last = lexer.lex(); last.type !== END_OF_FILE;) {
    chargeSteps(TOKEN_STEPS);
    chargeAllocation(TOKEN_BYTES);
    const token = lexer.lex();
    if (token.value === ")") closers.set(last.range[1], token.range[1]);
    if (token.value === ";" && last.value === "break") bytes.write(" ", token.range[0]);
    last = token;
  }
  return { text: bytes.toString("latin1"), closers };
}

function toLuaErrorWording(message: string): string {
  return message
    .slice(message.indexOf(" ") + 1)
    .replace(/^unexpected \w+ ('.*?') near .*/s, "unexpected symbol near $1")
    .replace(/^<expression> expected/, "unexpected symbol")
    .replace(/^<name> expected/, "'<name>' expected");
}

/** Returns the offset after a node's last character. */
export function nodeEndOffset(node: Node): number {
  return (node as Node & { readonly range: readonly [number, number] }).range[1];
}

/** Returns the value of a string literal that the parser has accepted. */
export function decodeStringLiteral(literal: string): string {
  const raw = literal.replaceAll(/\r\n?|\n\r?/g, "\n");
  if (raw.startsWith("[")) {
    const bracket = raw.indexOf("[", 1) + 1;
    return raw.slice(raw[bracket] === "\n" ? bracket + 1 : bracket, -bracket);
  }
  return raw.slice(1, -1).replaceAll(/\\(?:\d{1,3}|.)/gs, (escape) => {
    const text = escape.slice(1);
    if (/^\d/.test(text)) return String.fromCharCode(Number(text));
    return "\u0007\b\f\n\r\t\v"["abfnrtv".indexOf(text)] ?? text;
  });
}
