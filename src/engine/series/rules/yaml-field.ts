/** Reads YAML field by field, with errors that name the position. All scalars are strings. */
import type * as Yaml from "yaml";
import { CronosError } from "../../../base/errors.ts";
import { abbreviateValue, describeValidNames } from "../../../base/invalid-argument.ts";

/** Aliases can multiply a file's size, so the total that is read has a limit of its own. */
const EXPANDED_CHARS_MAX = 4 * 1024 * 1024;
const NODE_CHARS = 16;
const DEPTH_MAX = 32;

interface YamlSource {
  readonly yaml: Omit<typeof Yaml, "default">;
  readonly aliases: Map<unknown, unknown>;
  errorAt(offset: number, problem: string): CronosError;
  expandedChars: number;
}

/** Returns the root of the document. `title` names the file in errors. */
export async function parseYaml(
  text: string,
  title: string,
  pace: () => Promise<void> | undefined,
): Promise<YamlField> {
  const { default: yaml } = await import("yaml");
  const errorAt = (offset: number, problem: string): CronosError => {
    const lines = text.slice(0, offset).split("\n");
    const position = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
    return new CronosError("INVALID_ARGUMENT", `Invalid ${title} at ${position}: ${problem}`);
  };
  const parser = new yaml.Parser();
  const tokens: Yaml.CST.Token[] = [];
  for (const lexeme of new yaml.Lexer().lex(text)) {
    tokens.push(...parser.next(lexeme));
    if (parser.stack.length > DEPTH_MAX) throw errorAt(parser.offset, "nested too deeply");
    await pace();
  }
  // The library's check of unique keys takes quadratic time, so entries() checks them.
  const composer = new yaml.Composer({ schema: "failsafe", uniqueKeys: false });
  const [document, second] = composer.compose([...tokens, ...parser.end()], true, text.length);
  const [error] = document?.errors ?? [];
  if (error !== undefined) throw errorAt(error.pos[0], error.message);
  if (second !== undefined) throw errorAt(second.range[0], "expected only one YAML document");
  await pace();
  const anchors = new Map<string, unknown>();
  const aliases = new Map<unknown, unknown>();
  yaml.visit(document ?? null, (_, node) => {
    if (yaml.isAlias(node)) {
      if (!anchors.has(node.source))
        throw errorAt(node.range?.[0] ?? 0, `unknown anchor ${node.source}`);
      aliases.set(node, anchors.get(node.source));
    } else if (yaml.isNode(node) && node.anchor !== undefined) anchors.set(node.anchor, node);
  });
  const source = { yaml, aliases, errorAt, expandedChars: 0 };
  return new YamlField(source, document?.contents, { path: [], offset: 0 });
}

export class YamlField {
  readonly #source: YamlSource;
  readonly #node: unknown;
  readonly #path: readonly string[];
  readonly #offset: number;

  /** `offset` is the position to report if the node is missing. */
  constructor(source: YamlSource, node: unknown, at: { path: readonly string[]; offset: number }) {
    const { yaml, aliases } = source;
    const target = aliases.get(node) ?? node;
    const text = yaml.isScalar(target) ? String(target.value) : "";
    const isNull = yaml.isScalar(target) && target.type === "PLAIN" && /^(?:|~|null)$/.test(text);
    this.#source = source;
    this.#node = isNull ? null : (target ?? null);
    this.#path = at.path;
    this.#offset = (yaml.isNode(node) ? node.range?.[0] : undefined) ?? at.offset;
    if ((source.expandedChars += NODE_CHARS + text.length) > EXPANDED_CHARS_MAX)
      throw this.error("the file is too large with its aliases and group labels expanded");
  }

  get isMissing(): boolean {
    return this.#node === null;
  }

  /** Returns the same field with another name in errors. */
  titled(title: string): YamlField {
    return this.#child(this.#node, [...this.#path.slice(0, -1), title]);
  }

  text(): string {
    if (this.isMissing) return "";
    if (!this.#source.yaml.isScalar(this.#node)) throw this.error("expected a string");
    return String(this.#node.value).toWellFormed();
  }

  items(): YamlField[] {
    if (this.isMissing) return [];
    if (!this.#source.yaml.isSeq(this.#node)) throw this.error("expected a list");
    return this.#node.items.map((item) => this.#child(item, this.#path));
  }

  /** Returns the members of a mapping, including those that `<<` merges into it. */
  entries(depth = 0): Map<string, YamlField> {
    const { yaml } = this.#source;
    const entries = new Map<string, YamlField>();
    if (this.isMissing) return entries;
    if (!yaml.isMap(this.#node)) throw this.error("expected a mapping");
    if (depth > DEPTH_MAX) throw this.error("nested too deeply");
    for (const { key, value } of this.#node.items) {
      const name = this.#child(key, this.#path).text();
      const field = this.#child(value, name === "<<" ? this.#path : [...this.#path, name]);
      if (entries.has(name)) throw field.error("the field is repeated");
      entries.set(name, field);
    }
    const merged = entries.get("<<");
    if (merged === undefined) return entries;
    entries.delete("<<");
    for (const each of yaml.isSeq(merged.#node) ? merged.items() : [merged]) {
      for (const [name, field] of each.entries(depth + 1))
        if (!entries.has(name)) entries.set(name, field);
    }
    return entries;
  }

  /** Returns a getter for the fields of a mapping, which must have no others than `names`. */
  fields<Name extends string>(names: readonly Name[]): (name: Name) => YamlField {
    const entries = this.entries();
    for (const [name, field] of entries) {
      if (!names.includes(name as Name))
        throw field.error(`unknown field, expected ${describeValidNames(name, names)}`);
    }
    return (name) => entries.get(name) ?? this.#child(null, [...this.#path, name]);
  }

  unexpected(expected: string): CronosError {
    const found = this.isMissing ? "nothing" : abbreviateValue(this.text());
    return this.error(`found ${found}, expected ${expected}`);
  }

  error(problem: string): CronosError {
    const path = this.#path.length === 0 ? "" : `${this.#path.join(", ")}: `;
    return this.#source.errorAt(this.#offset, path + problem);
  }

  #child(node: unknown, path: readonly string[]): YamlField {
    return new YamlField(this.#source, node, { path, offset: this.#offset });
  }
}
