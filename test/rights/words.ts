/** Requests of the rows, with the names of a place in them. */

export type Names = Readonly<Record<string, string>>;

/** The words of a command: divided by blanks, which may be within quotes. */
export function wordsOf(line: string): readonly string[] {
  return [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(([, quoted, word]) => quoted ?? word ?? "");
}

/** Puts names in place of the words in braces; {word=name} brings its own. */
export function withNames(text: string, names: Names): string {
  return text.replaceAll(/\{(\w+)(?:=(\w+))?\}/g, (braces, word: string, own?: string) => {
    return own ?? names[word] ?? braces;
  });
}

/** The same for all texts within a value. A function computes its value from the names. */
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
