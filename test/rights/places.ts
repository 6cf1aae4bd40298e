/** Where operations on data are tried: a user may have rights at one place and none at another. */

export interface Place {
  readonly namespace: string;
  /** What the names of keys, topics and channels start with. */
  readonly prefix: string;
  /** What the words in braces stand for. */
  readonly names: Readonly<Record<string, string>>;
}

export const places: readonly Place[] = [
  place("team", "team:"),
  place("team", "other:"),
  place("global", "team:"),
  place("global", "pub:"),
];

function place(namespace: string, prefix: string): Place {
  const words =
    "key number set zset hash list stream entry i64 f64 d128 topic channel new bucket workflow".split(
      " ",
    );
  const names = {
    ...Object.fromEntries(words.map((word) => [word, `${prefix}${word}`] as const)),
    prefix,
    namespace,
    id: "later",
    group: "clerks",
    name: `${prefix}yearly`,
    db: "plant",
    database: "plant",
  };
  return { namespace, prefix, names };
}
