/**
 * The scopes in which operations are tried. A scope is a namespace and a name prefix, and a user
 * can have permissions in one scope but not in another.
 */

export interface Place {
  readonly namespace: string;
  /** The prefix of all key, topic and channel names. */
  readonly prefix: string;
  /** The values of the {placeholders} in requests. */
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
