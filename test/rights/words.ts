/** Splits request templates into words and fills in their {placeholders}. */

export type Names = Readonly<Record<string, string>>;

/** Splits a command at spaces, except inside double quotes. */
export function wordsOf(line: string): readonly string[] {
  return [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, word]) => quoted ?? word ?? "");
}

/** Replaces each {word} with its value in `names`, and each {word=name} with `name`. */
export function withNames(text: string, names: Names): string {
  return text.replaceAll(/\{(\w+)(?:=(\w+))?\}/g, (braces, word: string, own?: string) => {
    return own ?? names[word] ?? braces;
  });
}

/** Fills in the placeholders of all strings in a value. Functions are called with `names`. */
export function valueWithNames(value: unknown, names: Names): unknown {
  if (typeof value === "string") return withNames(value, names);
  if (typeof value === "function") return value(names);
  if (Array.isArray(value)) return value.map((each) => valueWithNames(each, names));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([field, each]: [string, unknown]) => {
    return [field, valueWithNames(each, names)] as const;
  });
  return Object.fromEntries(entries);
}
