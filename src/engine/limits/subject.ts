/** A user, API key, namespace or database that has limits, and its usage counters on this node. */
import { CronosError } from "../../base/errors.ts";
import { limitDefinitions, limitSubjectKinds } from "./limit-names.ts";
import type { LimitName, LimitValues, LimitSubjectKind, LimitSubjectName } from "./limit-names.ts";
import { Overdraft } from "./overdraft.ts";
import { TokenBucketRateLimiter } from "./token-bucket-rate-limiter.ts";

/** Maps each quantity of a request to the rate limit that it counts against. */
const rateLimits = {
  requests: "requestsPerSecond",
  bytes: "bytesPerSecond",
  /**
   * Line protocol bytes, charged only to the database because the sender has already been charged.
   */
  databaseBytes: "bytesPerSecond",
  events: "eventsPerSecond",
  points: "pointsPerSecond",
} as const;
type AmountName = keyof typeof rateLimits;
const amountNames = Object.keys(rateLimits) as AmountName[];

/** The quantities that a request charges against rate limits. */
export type RequestUsage = { readonly [Name in AmountName]?: number };

export interface SubjectRateLimit {
  readonly amount: AmountName;
  readonly limit: LimitName;
  readonly rate: TokenBucketRateLimiter;
}

/**
 * The suggested retry delays. They are guesses, since it is unknown when capacity will be freed.
 */
const RETRY_MS = 1_000;
const STORAGE_RETRY_MS = 10_000;

export class LimitSubject implements LimitSubjectName {
  readonly kind: LimitSubjectKind;
  readonly name: string;
  max: LimitValues = {};
  rates: readonly SubjectRateLimit[] = [];
  /** The open connections, each with the number of ConnectionLimitSlot objects that refer to it. */
  readonly connections = new Map<unknown, number>();
  readonly refused = new Map<LimitName, number>();
  /** The subject's usage in other shards' processes. */
  elsewhere = { connections: 0, storageBytes: 0, pendingEvents: 0, overdraftBytes: 0 };
  /** The terms of `elsewhere.storageBytes`. */
  readonly storedByShard = new Map<number, number>();
  readonly overdraft = new Overdraft();
  /** Must be called when a request has changed the usage, so that other processes hear of it. */
  noteUse: () => void = () => {};
  onRefused: ((limit: LimitName, count: number) => void) | undefined;

  constructor({ kind, name }: LimitSubjectName) {
    this.kind = kind;
    this.name = name;
  }

  get connectionCount(): number {
    return this.connections.size + this.elsewhere.connections;
  }

  /** Replaces the limits. A rate whose value changes starts with a full allowance. */
  change(max: LimitValues, now: number): void {
    const before = this.rates;
    this.max = max;
    const rates: SubjectRateLimit[] = [];
    for (const amount of amountNames) {
      const limit = rateLimits[amount];
      const perSecond = max[limit];
      const otherBytes = this.kind === "databases" ? "bytes" : "databaseBytes";
      if (perSecond === undefined || amount === otherBytes) continue;
      const kept = before.find((each) => each.limit === limit && each.rate.perSecond === perSecond);
      rates.push(kept ?? { amount, limit, rate: new TokenBucketRateLimiter(perSecond, now) });
    }
    this.rates = rates;
  }

  countRefusal(limit: LimitName, count = 1): void {
    this.refused.set(limit, (this.refused.get(limit) ?? 0) + count);
    this.onRefused?.(limit, count);
    this.noteUse();
  }

  /** Counts a refusal, and returns its error. */
  refuse(
    limit: LimitName,
    retryAfterMs = limit === "storageBytes" ? STORAGE_RETRY_MS : RETRY_MS,
  ): CronosError {
    this.countRefusal(limit);
    const { kind, name } = this;
    const max = this.max[limit];
    const state = `at most ${max} ${limitDefinitions[limit].unit}; retry after ${retryAfterMs} ms`;
    return new CronosError(
      "LIMIT_EXCEEDED",
      `Limit of ${limitSubjectKinds[kind]} ${name} exceeded: ${state}`,
      { details: { kind, name, limit, max, retryAfterMs } },
    );
  }
}

/** Returns true for a quota error, which unlike a rate limit may not clear by waiting. */
export function isQuotaRefusal({ code, details: { limit } }: CronosError): boolean {
  if (code !== "LIMIT_EXCEEDED") return false;
  return limit === "storageBytes" || limit === "pendingEvents" || limit === "maxmemory";
}
