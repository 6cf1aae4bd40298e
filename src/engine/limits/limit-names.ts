/**
 * Defines which limits apply to which kinds of subject. Rate and connection limits apply to
 * anything that sends or receives requests. Stored data belongs to a namespace or a database
 * regardless of who wrote it, so only those have quotas.
 */
import { CronosError } from "../../base/errors.ts";
import { invalidFieldError } from "../../base/invalid-argument.ts";

/**
 * The kinds of subject (anything that can have limits) and their singular names. The keys are
 * stored in rows and must not change.
 */
export const limitSubjectKinds = {
  users: "user",
  keys: "API key",
  namespaces: "namespace",
  databases: "database",
} as const;
export type LimitSubjectKind = keyof typeof limitSubjectKinds;
export const limitSubjectKindNames = Object.keys(limitSubjectKinds) as LimitSubjectKind[];

/** Identifies a user, API key, namespace or database. An API key is named "database/key". */
export interface LimitSubjectName {
  readonly kind: LimitSubjectKind;
  readonly name: string;
}

interface LimitDefinition {
  /** The unit as it follows a number in a message. */
  readonly unit: string;
  readonly kinds: readonly LimitSubjectKind[];
  /** The advice shown if the limit is set on an unsupported kind of subject. */
  readonly instead: string;
}

export const limitDefinitions = {
  requestsPerSecond: {
    unit: "requests a second",
    kinds: ["users", "keys", "namespaces"],
    instead: "set it for the users and keys that use the database",
  },
  bytesPerSecond: { unit: "bytes a second", kinds: limitSubjectKindNames, instead: "" },
  eventsPerSecond: {
    unit: "events a second",
    kinds: ["users", "namespaces"],
    instead: "time series have points: set pointsPerSecond",
  },
  pointsPerSecond: {
    unit: "points a second",
    kinds: ["users", "keys", "databases"],
    instead: "time series have no namespace: set it for their database, a user or a key",
  },
  connections: {
    unit: "connections",
    kinds: ["users", "keys", "namespaces"],
    instead: "set it for the users and keys that use the database",
  },
  pendingEvents: {
    unit: "pending events",
    kinds: ["namespaces"],
    instead: "events belong to a namespace: set it for one, such as a user's home namespace",
  },
  storageBytes: {
    unit: "bytes of storage",
    kinds: ["namespaces", "databases"],
    instead: "data belongs to a namespace or a time-series database: set it there",
  },
  series: {
    unit: "series",
    kinds: ["databases"],
    instead: "series belong to a database: set it there",
  },
} as const satisfies Record<string, LimitDefinition>;

export type LimitName = keyof typeof limitDefinitions;
export const limitNames = Object.keys(limitDefinitions) as LimitName[];

/** The maximum for each limit. An omitted limit is unlimited. */
export type LimitValues = { readonly [Name in LimitName]?: number };

/** The limits that subjects of a kind can have. */
export function limitsOfKind(kind: LimitSubjectKind): readonly LimitName[] {
  return limitNames.filter((limit) => definitionOf(limit).kinds.includes(kind));
}

/** Throws INVALID_ARGUMENT unless the limits are valid for this kind of subject. */
export function checkLimitValues(kind: LimitSubjectKind, values: LimitValues): void {
  const given = limitNames.filter((limit) => values[limit] !== undefined);
  if (given.length === 0) {
    throw invalidFieldError("limits", values, `at least one of ${limitsOfKind(kind).join(", ")}`);
  }
  for (const limit of given) {
    const { kinds, instead } = definitionOf(limit);
    if (!kinds.includes(kind)) {
      const text = `Limit ${limit} does not apply to ${kind}: ${instead}`;
      throw new CronosError("INVALID_ARGUMENT", text, { details: { field: limit } });
    }
    const value = values[limit] ?? 0;
    if (!Number.isSafeInteger(value) || value < 1) {
      throw invalidFieldError(limit, value, "a whole number from 1; leave it out for no limit");
    }
  }
}

function definitionOf(limit: LimitName): LimitDefinition {
  return limitDefinitions[limit];
}
