/**
 * Identifies the versions that determine how Intl.Collator compares: ICU, and V8, which passes the
 * options to ICU. For example, only newer V8 versions treat punctuation as significant in Thai.
 */
const v8 = process.versions.v8.split(".", 2).join(".");

export const collationRuntimeVersion = `icu ${process.versions["icu"] ?? "none"}, v8 ${v8}`;

/** The Unicode version, which determines character properties, case mappings and normal forms. */
export const unicodeVersion = process.versions["unicode"] ?? "none";
