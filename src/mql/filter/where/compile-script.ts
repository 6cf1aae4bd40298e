/**
 * Compiles $where, an expression in JavaScript syntax, to closures. The only statement is `return`,
 * and there are no built-in objects, so a script cannot loop or access anything but its document:
 *
 *   this.title && this.title === this.author
 *   function() { return this.tags.length > 2; }
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { ScriptTokenizer } from "./script-tokenizer.ts";
import type { ScriptToken } from "./script-tokenizer.ts";
import * as values from "./script-values.ts";
import type { ScriptValue } from "./script-values.ts";

type Run = (self: BsonDocument) => ScriptValue;
type Operation = (left: ScriptValue, right: ScriptValue) => ScriptValue;

const DEPTH_MAX = 50;

const operations: readonly ReadonlyMap<string, Operation>[] = [
  new Map<string, Operation>([
    ["===", values.strictEquals],
    ["!==", (a, b) => !values.strictEquals(a, b)],
    ["==", values.looseEquals],
    ["!=", (a, b) => !values.looseEquals(a, b)],
  ]),
  new Map<string, Operation>([
    ["<", values.isLess],
    ["<=", values.isLessOrEqual],
    [">", (a, b) => values.isLess(b, a)],
    [">=", (a, b) => values.isLessOrEqual(b, a)],
  ]),
  new Map<string, Operation>([
    ["+", values.addOrConcat],
    ["-", (a, b) => values.toNumber(a) - values.toNumber(b)],
  ]),
  new Map<string, Operation>([
    ["*", (a, b) => values.toNumber(a) * values.toNumber(b)],
    ["/", (a, b) => values.toNumber(a) / values.toNumber(b)],
    ["%", (a, b) => values.toNumber(a) % values.toNumber(b)],
  ]),
];

const constants: ReadonlyMap<string, ScriptValue> = new Map<string, ScriptValue>([
  ["true", true],
  ["false", false],
  ["null", null],
  ["undefined", undefined],
  ["NaN", Number.NaN],
  ["Infinity", Number.POSITIVE_INFINITY],
]);

/**
 * Compiles a script to a predicate. `sleepMs` is the total time that sleep() may request across all
 * documents.
 */
export function compileWhereScript(
  script: string,
  sleepMs: number,
): (document: BsonDocument) => boolean {
  const run = new ScriptCompiler(script, sleepMs).script();
  return (document) => values.isTruthy(run(document));
}

class ScriptCompiler {
  readonly #tokens: ScriptTokenizer;
  #depth = 0;
  #sleepMs: number;

  constructor(script: string, sleepMs: number) {
    this.#tokens = new ScriptTokenizer(script);
    this.#sleepMs = sleepMs;
  }

  script(): Run {
    const tokens = this.#tokens;
    const isFunction = tokens.skip("function");
    if (isFunction) {
      if (tokens.peek().kind === "name") tokens.take();
      for (const sign of ["(", ")", "{"]) tokens.expect(sign);
    }
    const hasResult = tokens.skip("return") || !isFunction;
    const result = this.#value();
    while (tokens.skip(";"));
    if (isFunction) tokens.expect("}");
    while (tokens.skip(";"));
    if (!tokens.is("")) tokens.fail("more than one expression");
    return hasResult ? result : () => undefined;
  }

  #value(): Run {
    if (++this.#depth > DEPTH_MAX) this.#tokens.fail("too many parentheses");
    const condition = this.#logicalOr();
    this.#depth--;
    if (!this.#tokens.skip("?")) return condition;
    const then = this.#value();
    this.#tokens.expect(":");
    const otherwise = this.#value();
    return (self) => (values.isTruthy(condition(self)) ? then(self) : otherwise(self));
  }

  #logicalOr(): Run {
    let left = this.#logicalAnd();
    for (;;) {
      const first = left;
      if (this.#tokens.skip("||")) {
        const right = this.#logicalAnd();
        left = (self) => {
          const value = first(self);
          return values.isTruthy(value) ? value : right(self);
        };
      } else if (this.#tokens.skip("??")) {
        const right = this.#logicalAnd();
        left = (self) => first(self) ?? right(self);
      } else return left;
    }
  }

  #logicalAnd(): Run {
    let left = this.#operation(0);
    while (this.#tokens.skip("&&")) {
      const first = left;
      const right = this.#operation(0);
      left = (self) => {
        const value = first(self);
        return values.isTruthy(value) ? right(self) : value;
      };
    }
    return left;
  }

  /** Parses the binary operators of one precedence level. Higher levels bind more tightly. */
  #operation(level: number): Run {
    const known = operations[level];
    if (known === undefined) return this.#unary();
    let left = this.#operation(level + 1);
    for (;;) {
      const next = this.#tokens.peek();
      const apply = next.kind === "sign" ? known.get(next.value) : undefined;
      if (apply === undefined) return left;
      this.#tokens.take();
      const first = left;
      const right = this.#operation(level + 1);
      left = (self) => apply(first(self), right(self));
    }
  }

  #unary(): Run {
    const tokens = this.#tokens;
    const next = tokens.peek();
    if (next.kind !== "sign" && next.kind !== "name") return this.#members();
    if (!["!", "-", "+", "typeof"].includes(next.value)) return this.#members();
    tokens.take();
    if (++this.#depth > DEPTH_MAX) tokens.fail("too many operators");
    const operand = this.#unary();
    this.#depth--;
    if (next.value === "!") return (self) => !values.isTruthy(operand(self));
    if (next.value === "typeof") return (self) => values.typeOfValue(operand(self));
    const factor = next.value === "-" ? -1 : 1;
    return (self) => factor * values.toNumber(operand(self));
  }

  /** Parses a value followed by any number of .name, [index] and .method(argument) suffixes. */
  #members(): Run {
    const tokens = this.#tokens;
    let value = this.#primary(tokens.take());
    for (;;) {
      const target = value;
      if (tokens.skip("[")) {
        const index = this.#value();
        tokens.expect("]");
        value = (self) => values.getScriptProperty(target(self), index(self));
      } else if (tokens.skip(".")) {
        const name = String(tokens.take().value);
        if (tokens.skip("(")) {
          const argument = this.#argument();
          value = (self) => values.callMethod(target(self), name, argument(self));
        } else value = (self) => values.getScriptProperty(target(self), name);
      } else return value;
    }
  }

  #argument(): Run {
    if (this.#tokens.skip(")")) return () => undefined;
    const argument = this.#value();
    this.#tokens.expect(")");
    return argument;
  }

  #primary(token: ScriptToken): Run {
    const { value } = token;
    if (token.kind !== "sign" && token.kind !== "name") return () => value;
    if (value === "this" || value === "obj") return (self) => self;
    if (value === "sleep") return this.#sleep();
    if (token.kind === "name" && constants.has(token.value)) {
      const constant = constants.get(token.value);
      return () => constant;
    }
    if (value === "(") return this.#argument();
    if (value === "[") return this.#list();
    return this.#tokens.fail(value === "" ? "unexpected end" : `unknown word ${String(value)}`);
  }

  #list(): Run {
    const items: Run[] = [];
    while (!this.#tokens.skip("]")) {
      items.push(this.#value());
      if (!this.#tokens.is("]")) this.#tokens.expect(",");
    }
    return (self) => items.map((item) => item(self) ?? null);
  }

  /**
   * Compiles sleep(). It counts against the time limit but does not wait, because that would block
   * the event loop.
   */
  #sleep(): Run {
    this.#tokens.expect("(");
    const argument = this.#argument();
    return (self) => {
      this.#sleepMs -= Math.max(0, values.toNumber(argument(self)) || 0);
      if (this.#sleepMs >= 0) return undefined;
      throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
    };
  }
}
