/** A user, API key, namespace or database that has limits, with what this node has counted. */
import { CronosError } from "../../base/errors.ts";
import { limitDefinitions, subjectKinds } from "./limit-names.ts";
import type { LimitName, LimitValues, SubjectKind, SubjectName } from "./limit-names.ts";
import { Rate } from "./rate.ts";

/** The limit of each amount that a request has. */
const rateLimits = {
  requests: "requestsPerSecond",
  bytes: "bytesPerSecond",
  /** The line protocol in a request whose sender has paid for the bytes already. */
  databaseBytes: "bytesPerSecond",
  events: "eventsPerSecond",
  points: "pointsPerSecond",
} as const;
type AmountName = keyof typeof rateLimits;

/** What a request takes of the rates. */
export type Amounts = { readonly [Name in AmountName]?: number };

export interface SubjectRate {
  readonly amount: AmountName;
  readonly limit: LimitName;
  readonly rate: Rate;
}

/** Nobody knows when others leave, events fire or data is deleted: these are guesses. */
const RETRY_MS = 1_000;
const STORAGE_RETRY_MS = 10_000;

export class Subject implements SubjectName {
  readonly kind: SubjectKind;
  readonly name: string;
  max: LimitValues = {};
  rates: readonly SubjectRate[] = [];
  /** With how many slots each has: see connection-slot.ts. */
  readonly connections = new Map<unknown, number>();
  readonly refused = new Map<LimitName, number>();
  /** What it uses in the processes of other shards. */
  elsewhere = { connections: 0, storageBytes: 0, pendingEvents: 0 };
  readonly #onRefused: (limit: LimitName, count: number) => void;

  constructor({ kind, name }: SubjectName, onRefused: (limit: LimitName, count: number) => void) {
    this.kind = kind;
    this.name = name;
    this.#onRefused = onRefused;
  }

  get connectionCount(): number {
    return this.connections.size + this.elsewhere.connections;
  }

  /** A rate with a new value begins without debt. */
  change(max: LimitValues, now: number): void {
    const before = this.rates;
    this.max = max;
    this.rates = (Object.keys(rateLimits) as AmountName[]).flatMap((amount) => {
      const limit = rateLimits[amount];
      const perSecond = max[limit];
      const otherBytes = this.kind === "databases" ? "bytes" : "databaseBytes";
      if (perSecond === undefined || amount === otherBytes) return [];
      const kept = before.find((each) => each.limit === limit && each.rate.perSecond === perSecond);
      return [kept ?? { amount, limit, rate: new Rate(perSecond, now) }];
    });
  }

  countRefusal(limit: LimitName, count = 1): void {
    this.refused.set(limit, (this.refused.get(limit) ?? 0) + count);
    this.#onRefused(limit, count);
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
      `Limit of ${subjectKinds[kind]} ${name} exceeded: ${state}`,
      { details: { kind, name, limit, max, retryAfterMs } },
    );
  }
}

/** Whether it is a refusal for what is stored, which waiting alone may not end. */
export function isQuotaRefusal({ code, details: { limit } }: CronosError): boolean {
  return code === "LIMIT_EXCEEDED" && (limit === "storageBytes" || limit === "pendingEvents");
}
