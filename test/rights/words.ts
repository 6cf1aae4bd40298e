/** Splits request templates into words and fills in their {placeholders}. */

export type PlaceholderValues = Readonly<Record<string, string>>;

/** Splits a command at spaces, except inside double quotes. */
export function wordsOf(line: string): readonly string[] {
  return [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, word]) => quoted ?? word ?? "");
}

/** Replaces each {word} with its value in `names`, and each {word=name} with `name`. */
export function fillPlaceholders(text: string, names: PlaceholderValues): string {
  return text.replaceAll(/\{(\w+)(?:=(\w+))?\}/g, (braces, word: string, own?: string) => {
    return own ?? names[word] ?? braces;
  });
}

/** Fills in the placeholders of all strings in a value. Functions are called with `names`. */
export function fillPlaceholdersDeep(value: unknown, names: PlaceholderValues): unknown {
  if (typeof value === "string") return fillPlaceholders(value, names);
  if (typeof value === "function") return value(names);
  if (Array.isArray(value)) return value.map((each) => fillPlaceholdersDeep(each, names));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([field, each]: [string, unknown]) => {
    return [field, fillPlaceholdersDeep(each, names)] as const;
  });
  return Object.fromEntries(entries);
}
