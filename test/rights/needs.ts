/**
 * What an operation may need, in the words of rules for users (docs/reference/permissions.md). Each
 * row of the table says one of these.
 *
 * A command is allowed or forbidden by the last rule that names it or one of its categories. Only
 * categories that occur in the rules of users.ts are listed here.
 */

export interface Need {
  /** It needs no credentials. */
  readonly isOpen?: true;
  /** It is refused to all users. */
  readonly isOff?: true;
  readonly categories?: readonly string[];
  /** It works on a namespace, the one of the connection or one that it names, or on one below. */
  readonly namespace?: "itself" | "below";
  /** What is done with the key that the request names. Topics are keys. */
  readonly key?: "read" | "write" | "read and write" | "read or write";
  /** What the server puts before the name in the request to form that key. */
  readonly keyPrefix?: string;
  /** The request names a channel, or all of a pattern. */
  readonly channel?: "one" | "pattern";
  /** The answer is about those topics alone that the user may read. */
  readonly isOfReadableTopics?: true;
  /**
   * What must be granted for time series. "account": only valid credentials; "points": to write
   * those of one measurement, which API keys may be for.
   */
  readonly series?:
    | "account"
    | "READ"
    | "points"
    | "all points"
    | "WRITE"
    | "READ and WRITE"
    | "administrator";
  /** A command of RESP, which knows no API keys. */
  readonly isCommand?: true;
}

const inside = { namespace: "itself" } as const;
const events = { ...inside, categories: ["event"] } as const;
const reading = { ...inside, categories: ["read"] } as const;
const writing = { ...inside, categories: ["write"] } as const;
const dangerous = { ...inside, categories: ["write", "dangerous"] } as const;

const allNeeds = {
  nothing: { isOpen: true },
  "a login": {},
  "what there is not": { isOff: true, series: "account" },

  // Commands.
  "+@all": { categories: [] },
  "+@all, the namespace": { ...inside, categories: [] },
  "@connection": { categories: ["connection"] },
  "@transaction": { categories: ["transaction"] },
  "@transaction, reads or writes the key": {
    ...inside,
    categories: ["transaction"],
    key: "read or write",
  },
  "@pubsub": { categories: ["pubsub"] },
  "@pubsub, the channel": { categories: ["pubsub"], channel: "one" },
  "@pubsub, exactly this pattern": { categories: ["pubsub"], channel: "pattern" },
  "@dangerous": { categories: ["dangerous"] },
  "@admin": { categories: ["admin", "dangerous"] },
  "@admin @connection": { categories: ["admin", "dangerous", "connection"] },

  // Keys and ordered maps. Without a key a command goes over all of the namespace.
  "@read": reading,
  "@read, reads the key": { ...reading, key: "read" },
  "@read, reads or writes the key": { ...reading, key: "read or write" },
  "@read @dangerous": { ...inside, categories: ["read", "dangerous"] },
  "@read @dangerous, reads the key": { ...inside, categories: ["read", "dangerous"], key: "read" },
  "@write @dangerous, reads the key": { ...dangerous, key: "read" },
  "@write @dangerous, writes the key": { ...dangerous, key: "write" },
  "@write, reads the key": { ...writing, key: "read" },
  "@write, writes the key": { ...writing, key: "write" },
  "@write, reads and writes the key": { ...writing, key: "read and write" },
  "@write @dangerous": { ...inside, categories: ["write", "dangerous"] },
  "@write @dangerous, all namespaces": { categories: ["write", "dangerous"], namespace: "below" },

  // Scripts. The commands that they call have their own needs.
  "+@all, reads the key": { ...inside, categories: [], key: "read" },
  "+@all, reads and writes the key": { ...inside, categories: [], key: "read and write" },

  // Namespaces.
  "@read or @write": { categories: ["read", "write"] },
  "@read or @write, the namespace": { ...inside, categories: ["read", "write"] },
  "@write, the namespace and those below": { categories: ["write"], namespace: "below" },

  // Events.
  "@event": events,
  "@event, reads the topic": { ...events, key: "read" },
  "@event @read, of readable topics": {
    ...inside,
    categories: ["event", "read"],
    isOfReadableTopics: true,
  },
  "@event @read, reads the topic": { ...inside, categories: ["event", "read"], key: "read" },
  "@event @write, writes the topic": { ...inside, categories: ["event", "write"], key: "write" },
  "@event @write, reads or writes the topic": {
    ...inside,
    categories: ["event", "write"],
    key: "read or write",
  },
  "@event @write, reads and writes the topic": {
    ...inside,
    categories: ["event", "write"],
    key: "read and write",
  },
  "@event @write, reads the topic and writes the bucket": {
    ...inside,
    categories: ["event", "write"],
    key: "read and write",
  },
  "@event @write @admin, writes the topic": {
    ...inside,
    categories: ["event", "write", "admin", "dangerous"],
    key: "write",
  },

  // Workflows.
  "@read, reads the workflow": { ...reading, key: "read", keyPrefix: "workflow." },
  "@write, reads and writes the workflow": {
    ...writing,
    key: "read and write",
    keyPrefix: "workflow.",
  },

  // Time series: what CREATE USER and GRANT give, and API keys.
  "an account": { series: "account" },
  READ: { series: "READ" },
  WRITE: { series: "WRITE" },
  "@transaction, WRITE": { categories: ["transaction"], series: "WRITE", isCommand: true },
  "READ and WRITE": { series: "READ and WRITE" },
  "WRITE, or an API key for the measurement": { series: "points" },
  "WRITE, or an API key for writing": { series: "all points" },
  "an administrator of time series": { series: "administrator" },
  "an administrator of time series; @event, reads the topic": {
    series: "administrator",
    categories: ["event"],
    key: "read",
  },
  "@event, READ": { ...events, series: "READ", isCommand: true },
} as const satisfies Readonly<Record<string, Need>>;

export type NeedName = keyof typeof allNeeds;

export const needs: Readonly<Record<NeedName, Need>> = allNeeds;
