/** The type rules. The parser applies them to each node as it builds the tree. */
import { must } from "../../base/assert.ts";
import type { Expression } from "../ast.ts";
import type { Token } from "./scan.ts";
import type { Signature, ValueType } from "./signatures.ts";
import { syntaxError } from "./syntax-error.ts";

const typeNames: Readonly<Record<ValueType, string>> = {
  scalar: "a scalar",
  string: "a string",
  vector: "an instant vector",
  matrix: "a range vector",
};

/** `role` describes the node in the message, such as "argument 1 of rate()". */
export function checkType(node: Expression, allowed: readonly ValueType[], role: string): void {
  if (allowed.includes(node.type)) return;
  const expected = allowed.map((type) => typeNames[type]).join(" or ");
  throw syntaxError(node, `${role} is ${typeNames[node.type]}, expected ${expected}`);
}

export function checkArguments(
  name: Token,
  args: readonly Expression[],
  signature: Signature,
): void {
  const { takes, last } = signature;
  const min = last === undefined ? takes.length : takes.length - 1;
  const max = last === "repeated" ? Infinity : takes.length;
  if (args.length < min || args.length > max) {
    const expected = min === max ? min : `${min} or ${max === Infinity ? "more" : max}`;
    const found = args.length === 1 ? "1 argument" : `${args.length} arguments`;
    throw syntaxError(name, `${name.text}() has ${found}, expected ${expected}`);
  }
  for (const [at, argument] of args.entries()) {
    checkType(argument, [must(takes[at] ?? takes.at(-1))], `argument ${at + 1} of ${name.text}()`);
  }
}

/** Checks an argument that names a label. Any text except the empty one is a valid name. */
export function checkLabelArgument(node: Expression | undefined): void {
  if (node?.kind !== "string" || node.value !== "") return;
  throw syntaxError(node, "found an empty string, expected a label name");
}
