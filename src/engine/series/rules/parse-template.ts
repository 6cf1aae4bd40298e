/**
 * Parses the Go templates of labels and annotations: pipelines, variables, comments, if, with and
 * range. Named templates, break and continue are not supported.
 */
import { abbreviateValue } from "../../../base/invalid-argument.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { templateFunctions } from "./template-functions.ts";
import { TemplateError } from "./template-values.ts";

export type Operand = { readonly fields: readonly string[] } & (
  | { readonly kind: "literal"; readonly value: string | number | boolean }
  /** The dot is the variable ".". */
  | { readonly kind: "variable"; readonly name: string }
  | { readonly kind: "function"; readonly name: string }
  | { readonly kind: "pipeline"; readonly commands: readonly Command[] }
);

export type Command = readonly [Operand, ...Operand[]];

export interface TemplateAction {
  readonly kind: "print" | "if" | "with" | "range";
  /** The variables to the left of := or =. */
  readonly variables: readonly string[];
  readonly isAssignment: boolean;
  readonly commands: readonly Command[];
  readonly body: Template;
  readonly otherwise: Template;
}

export type Template = readonly (string | TemplateAction)[];

const DEPTH_MAX = 50;
const predefined = ["$", ".", "$labels", "$value", "$externalLabels", "$externalURL"];

/** Throws TemplateError. */
export function parseTemplate(text: string): Template {
  return text.includes("{{") ? new TemplateParser(text).parse() : [text];
}

class TemplateParser {
  readonly #text: string;
  readonly #variables = [...predefined];
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  parse(): Template {
    const { nodes, endedBy } = this.#list(0);
    if (endedBy !== undefined) throw new TemplateError(`unexpected {{ ${endedBy} }}`);
    return nodes;
  }

  #list(depth: number): { nodes: Template; endedBy?: string } {
    const nodes: (string | TemplateAction)[] = [];
    for (;;) {
      const start = this.#text.indexOf("{{", this.#at);
      if (start < 0) return { nodes: [...nodes, this.#text.slice(this.#at)] };
      const text = this.#text.slice(this.#at, start);
      this.#at = start + 2;
      nodes.push(this.#match(/-\s/y) === undefined ? text : text.trimEnd());
      if (this.#match(/\/\*.*?\*\//sy) !== undefined) {
        this.#close();
        continue;
      }
      const word = this.#token(/(?:if|with|range|else|end)\b/y);
      if (word === "else" || word === "end") return { nodes, endedBy: word };
      nodes.push(this.#action((word ?? "print") as TemplateAction["kind"], depth + 1));
    }
  }

  #action(kind: TemplateAction["kind"], depth: number): TemplateAction {
    const outer = this.#variables.length;
    const left = this.#token(kind === "range" ? /\$\w+\s*(?:,\s*\$\w+\s*)?:=/y : /\$\w+\s*:?=/y);
    const variables = left?.match(/\$\w+/g) ?? [];
    const isAssignment = left?.endsWith(":=") === false;
    if (isAssignment) for (const name of variables) this.#checkDefined(name);
    const head = { kind, variables, isAssignment, commands: this.#pipeline(depth) };
    this.#variables.push(...variables);
    this.#close();
    if (kind === "print") return { ...head, body: [], otherwise: [] };
    const { nodes: body, endedBy } = this.#list(depth);
    const otherwise = this.#otherwise(endedBy, depth);
    this.#variables.length = outer;
    return { ...head, body, otherwise };
  }

  #otherwise(word: string | undefined, depth: number): Template {
    if (word === undefined) throw new TemplateError("missing {{ end }}");
    const chained = word === "else" ? this.#token(/(?:if|with)\b/y) : undefined;
    if (chained === "if" || chained === "with") return [this.#action(chained, depth + 1)];
    this.#close();
    if (word === "end") return [];
    const { nodes, endedBy } = this.#list(depth);
    if (endedBy !== "end") throw new TemplateError("missing {{ end }}");
    this.#close();
    return nodes;
  }

  #pipeline(depth: number): Command[] {
    if (depth > DEPTH_MAX) throw new TemplateError(`more than ${DEPTH_MAX} levels of nesting`);
    const commands: Command[] = [];
    do {
      const command: [Operand, ...Operand[]] = [this.#operand(depth)];
      while (this.#token(/(?=[|)]|-?\}\}|$)/y) === undefined) command.push(this.#operand(depth));
      if (command[0].kind !== "function" && command.length + commands.length > 1)
        throw new TemplateError("only a function can have arguments");
      commands.push(command);
    } while (this.#token(/\|/y) !== undefined);
    return commands;
  }

  #operand(depth: number): Operand {
    if (this.#token(/\(/y) !== undefined) {
      const commands = this.#pipeline(depth + 1);
      if (this.#token(/\)/y) === undefined) throw this.#unexpected(")");
      return { kind: "pipeline", commands, fields: this.#fields() };
    }
    const value = this.#literal();
    if (value !== undefined) return { kind: "literal", value, fields: [] };
    const fields = this.#fields();
    if (fields.length > 0) return { kind: "variable", name: ".", fields };
    const variable = this.#match(/\$\w*|\./y);
    if (variable !== undefined) {
      this.#checkDefined(variable);
      return { kind: "variable", name: variable, fields: this.#fields() };
    }
    const name = this.#match(/\w+/y);
    if (name === undefined) throw this.#unexpected("a value");
    if (!templateFunctions.has(name)) throw new TemplateError(`"${name}" is not supported`);
    return { kind: "function", name, fields: [] };
  }

  #literal(): string | number | boolean | undefined {
    const number = this.#match(/[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?/iy);
    if (number !== undefined) return Number(number);
    const raw = this.#match(/`[^`]*`/y);
    if (raw !== undefined) return raw.slice(1, -1);
    const json = this.#match(/"(?:[^"\\]|\\.)*"|(?:true|false)\b/y);
    if (json === undefined) return undefined;
    const value = tryOrUndefined(() => JSON.parse(json.replaceAll("\t", "\\t")) as string);
    if (value === undefined) throw new TemplateError(`invalid string ${json}`);
    return value;
  }

  #fields(): string[] {
    return (this.#match(/(?:\.[\p{L}_][\p{L}\w]*)+/uy) ?? "").split(".").slice(1);
  }

  #checkDefined(name: string): void {
    if (!this.#variables.includes(name)) throw new TemplateError(`undefined variable ${name}`);
  }

  #close(): void {
    if (this.#token(/\}\}|-\}\}\s*/y) === undefined) throw this.#unexpected("}}");
  }

  #token(pattern: RegExp): string | undefined {
    this.#match(/\s*/y);
    return this.#match(pattern);
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const text = pattern.exec(this.#text)?.[0];
    this.#at += text?.length ?? 0;
    return text;
  }

  #unexpected(expected: string): TemplateError {
    const rest = this.#text.slice(this.#at, this.#at + 20);
    const found = rest === "" ? "the end" : abbreviateValue(rest);
    return new TemplateError(`found ${found}, expected ${expected}`);
  }
}
