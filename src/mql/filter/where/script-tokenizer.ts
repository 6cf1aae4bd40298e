/** Splits a $where script into tokens. */
import { BsonRegex } from "../../../bson/types.ts";
import { scriptError } from "./script-values.ts";

export type ScriptToken =
  | { readonly kind: "number"; readonly value: number }
  | { readonly kind: "text"; readonly value: string }
  | { readonly kind: "regex"; readonly value: BsonRegex }
  /** An identifier or a punctuation mark. The value "" marks the end of the script. */
  | { readonly kind: "name" | "sign"; readonly value: string };

const SCRIPT_LENGTH_MAX = 10_000;

const space = /(?:\s|\/\/[^\n]*|\/\*(?:[^*]|\*(?!\/))*\*\/)*/y;
const word = /[A-Za-z_$][\w$]*/y;
const number = /(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?/y;
const text = /"(?:[^"\\\n]|\\[\s\S])*"|'(?:[^'\\\n]|\\[\s\S])*'/y;
const regex = /\/((?:[^/\\\n[]|\\.|\[(?:[^\]\\\n]|\\.)*\])+)\/([a-z]*)/y;
const sign = /[=!]==?|[<>]=?|&&|\|\||\?\?|[-+*/%!?:.,()[\]{};]/y;

export class ScriptTokenizer {
  readonly #script: string;
  #at = 0;
  #next: ScriptToken | undefined;
  /**
   * Whether the previous token ended a value. If so, "/" is a division instead of the start of a
   * regular expression.
   */
  #isAfterValue = false;

  constructor(script: string) {
    if (script.length > SCRIPT_LENGTH_MAX) {
      throw scriptError(`$where has ${script.length} characters, more than ${SCRIPT_LENGTH_MAX}`);
    }
    this.#script = script;
  }

  peek(): ScriptToken {
    if (this.#next === undefined) {
      this.#next = this.#read();
      const { kind, value } = this.#next;
      const words = kind === "sign" ? [")", "]"] : ["return", "typeof"];
      this.#isAfterValue = words.includes(String(value)) === (kind === "sign");
    }
    return this.#next;
  }

  take(): ScriptToken {
    const token = this.peek();
    this.#next = undefined;
    return token;
  }

  /**
   * Consumes the next token if it is the given name or punctuation mark, and returns whether it
   * did.
   */
  skip(value: string): boolean {
    if (!this.is(value)) return false;
    this.#next = undefined;
    return true;
  }

  is(value: string): boolean {
    const next = this.peek();
    return (next.kind === "sign" || next.kind === "name") && next.value === value;
  }

  expect(value: string): void {
    if (!this.skip(value)) this.fail(`expected ${value}`);
  }

  fail(reason: string): never {
    const shown = this.#script.slice(0, 100);
    throw scriptError(`$where must be an expression, as in this.a > this.b: ${reason} in ${shown}`);
  }

  #read(): ScriptToken {
    this.#match(space);
    if (this.#at >= this.#script.length) return { kind: "sign", value: "" };
    const name = this.#match(word)?.[0];
    if (name !== undefined) return { kind: "name", value: name };
    const digits = this.#match(number)?.[0];
    if (digits !== undefined) return { kind: "number", value: Number(digits) };
    const quoted = this.#match(text)?.[0];
    if (quoted !== undefined) return { kind: "text", value: unquoted(quoted) };
    const pattern = this.#isAfterValue ? undefined : this.#match(regex);
    if (pattern !== undefined) {
      const [, source = "", flags = ""] = pattern;
      return { kind: "regex", value: new BsonRegex(source, flags.replaceAll(/[guy]/g, "")) };
    }
    const found = this.#match(sign)?.[0];
    return found === undefined
      ? this.fail(`unexpected ${this.#script[this.#at] ?? ""}`)
      : { kind: "sign", value: found };
  }

  #match(pattern: RegExp): RegExpExecArray | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#script);
    if (found === null) return undefined;
    this.#at += found[0].length;
    return found;
  }
}

const escapes: ReadonlyMap<string, string> = new Map([
  ["n", "\n"],
  ["r", "\r"],
  ["t", "\t"],
]);

function unquoted(quoted: string): string {
  return quoted.slice(1, -1).replaceAll(/\\(?:u([\dA-Fa-f]{4})|([\s\S]))/g, (_all, code, other) => {
    if (code !== undefined) return String.fromCharCode(Number.parseInt(code, 16));
    return escapes.get(other) ?? (other as string);
  });
}
