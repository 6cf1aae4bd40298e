/**
 * What decides how Intl.Collator compares in this process: the version of ICU, and that of V8,
 * which passes the options on. Only later versions of V8 let punctuation count in Thai.
 */
const v8 = process.versions.v8.split(".", 2).join(".");

export const unicodeRuntime = `icu ${process.versions["icu"] ?? "none"}, v8 ${v8}`;

/** What decides the properties, cases and normal forms of characters in this process. */
export const unicodeVersion = process.versions["unicode"] ?? "none";
