/**
 * The scopes in which operations are tried. A scope is a namespace and a name prefix, and a user
 * can have permissions in one scope but not in another.
 */

export interface AccessScope {
  readonly namespace: string;
  /** The prefix of all key, topic and channel names. */
  readonly prefix: string;
  /** The values of the {placeholders} in requests. */
  readonly names: Readonly<Record<string, string>>;
}

export const accessScopes: readonly AccessScope[] = [
  createScope("team", "team:"),
  createScope("team", "other:"),
  createScope("global", "team:"),
  createScope("global", "pub:"),
];

function createScope(namespace: string, prefix: string): AccessScope {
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
