/**
 * The permissions that an operation can require, in terms of ACL rules (see
 * docs/reference/permissions.md). Each row of the permission table names one requirement.
 *
 * The last rule that names a command or one of its categories decides whether it is allowed. Only
 * the categories that occur in the rules of users.ts are listed here.
 */

export interface PermissionRequirement {
  /** The operation needs no credentials. */
  readonly isOpen?: true;
  /** The operation is denied to all users. */
  readonly isOff?: true;
  readonly categories?: readonly string[];
  /** Whether the operation needs access to its namespace only, or also to those below it. */
  readonly namespace?: "itself" | "below";
  /** The access needed to the key or topic that the request names. */
  readonly key?: "read" | "write" | "read and write" | "read or write";
  /** The prefix that the server adds to the name in the request to form the key. */
  readonly keyPrefix?: string;
  /** Whether the request names a single channel or a channel pattern. */
  readonly channel?: "one" | "pattern";
  /** The response must only include topics that the user may read. */
  readonly isOfReadableTopics?: true;
  /**
   * The time-series privilege needed. "account" means any valid credentials. "points" means writing
   * to one measurement, to which an API key can be restricted.
   */
  readonly series?:
    | "account"
    | "READ"
    | "points"
    | "all points"
    | "WRITE"
    | "READ and WRITE"
    | "administrator";
  /** The operation does not accept API keys, as with all RESP commands. */
  readonly isCommand?: true;
}

const inside = { namespace: "itself" } as const;
const events = { ...inside, categories: ["event"] } as const;
const reading = { ...inside, categories: ["read"] } as const;
const writing = { ...inside, categories: ["write"] } as const;
const dangerous = { ...inside, categories: ["write", "dangerous"] } as const;
const runs = { ...inside, categories: ["event", "write"], keyPrefix: "workflow." } as const;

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
  "@admin, the namespace": { ...inside, categories: ["admin", "dangerous"] },
  "@admin @connection": { categories: ["admin", "dangerous", "connection"] },

  // Keys and ordered maps. A command without a key applies to the whole namespace.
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

  // Scripts. The commands that a script calls are checked separately.
  "+@all, all namespaces": { categories: [], namespace: "below" },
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
  "@event @read, reads the workflow": { ...runs, categories: ["event", "read"], key: "read" },
  "@event @write, writes the workflow": { ...runs, key: "write" },
  "@event @write, reads and writes the workflow": { ...runs, key: "read and write" },

  // Time series. These privileges come from CREATE USER, GRANT and API keys.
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
} as const satisfies Readonly<Record<string, PermissionRequirement>>;

export type RequirementName = keyof typeof allNeeds;

export const permissionRequirements: Readonly<Record<RequirementName, PermissionRequirement>> =
  allNeeds;
