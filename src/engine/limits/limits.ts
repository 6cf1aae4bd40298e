/**
 * Enforces a database's limits. Protocols call admit() before each request to check rate and
 * connection limits. Quotas (quotas.ts) are checked where data is written, so they cover every
 * write path.
 *
 * When no limit is set, the only cost is reading `isOn`. Counters are kept in this node's memory
 * and reset on restart.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { namespaceExistsInView } from "../../models/namespaces/namespaces.ts";
import { toBinaryString } from "../auth/binary.ts";
import type { VerifiedApiKey } from "../series/access/series-keys.ts";
import type { Account, UserStore } from "../auth/user-store.ts";
import type { ChangedEntries } from "./changed-entries.ts";
import {
  checkLimitValues,
  limitSubjectKindNames,
  limitsOfKind,
  limitSubjectKinds,
} from "./limit-names.ts";
import type { LimitName, LimitValues, LimitSubjectKind, LimitSubjectName } from "./limit-names.ts";
import { KeyCaches } from "./key-caches.ts";
import type { KeyCachesDependencies, PreloadedCaches } from "./key-caches.ts";
import { QuotaEnforcer } from "./quotas.ts";
import type { QuotaEnforcerDependencies } from "./quotas.ts";
import type { TokenBucketRateLimiter } from "./token-bucket-rate-limiter.ts";
import type { ConnectionLimitSlot } from "./connection-limit-slot.ts";
import type { RequestUsage, LimitSubject } from "./subject.ts";
import { LimitSubjectStore } from "./limit-subject-store.ts";
import type { PreloadedLimits } from "./limit-subject-store.ts";

export interface LimitEnforcerDependencies
  extends QuotaEnforcerDependencies, KeyCachesDependencies {
  readonly users: Pick<UserStore, "find">;
}

export interface PreloadedLimitsAndCaches {
  readonly limits: PreloadedLimits;
  readonly caches: PreloadedCaches;
}

/** The sender of a request: a user, or the holder of an API key. */
export interface RequestSender {
  readonly account?: Account | undefined;
  readonly key?: VerifiedApiKey | undefined;
}

/**
 * A request's sender and the data that it accesses, which together decide the limits that apply.
 */
export interface RequestSenderAndTarget extends RequestSender {
  readonly namespaces?: readonly string[] | undefined;
  /** The target database of an authorized write of points. */
  readonly database?: string | undefined;
}

export interface MeteredRequest extends RequestSenderAndTarget {
  readonly amounts: RequestUsage;
  /** The request's connection, which counts against connection limits from this request on. */
  readonly slot?: ConnectionLimitSlot | undefined;
  /**
   * The transaction that the request belongs to. A rate limit can refuse only the first request
   * that a transaction charges to it; otherwise a transaction larger than one second's allowance
   * could never finish.
   */
  readonly batch?: object | undefined;
}

/** The value and the current usage of one limit of one subject. */
export interface LimitReport extends LimitSubjectName {
  readonly limit: LimitName;
  readonly max: number;
  readonly used: number;
  readonly refused: number;
}

/** Statistics for one limit, aggregated over all subjects of a kind. */
export interface LimitStatistics {
  readonly kind: LimitSubjectKind;
  readonly limit: LimitName;
  readonly subjects: number;
  /** The highest used / max ratio of any subject. */
  readonly usedRatioMax: number;
  readonly refused: number;
}

/**
 * A transaction's rates are rechecked after this many requests, so it cannot bypass them forever.
 */
const BATCH_REQUESTS_MAX = 100_000;
/** The first measurement of a subject can take a millisecond. */
const SUBJECTS_PER_STEP = 4;
const newline = 10;

/** Gets the subjects that were changed or removed: none for a cache, and undefined if unknown. */
type LimitListener = (subjects?: readonly LimitSubject[]) => void;
type SubjectFilter = (name: LimitSubjectName) => boolean;

export class LimitEnforcer {
  /** True if at least one limit is set. */
  isOn: boolean;
  readonly caches: KeyCaches;
  readonly #deps: LimitEnforcerDependencies;
  readonly #subjects: LimitSubjectStore;
  readonly #quotas: QuotaEnforcer;
  readonly #listeners = new Set<LimitListener>();
  /** The number of requests that each transaction has charged to each rate limit. */
  readonly #batches = new WeakMap<object, Map<TokenBucketRateLimiter, number>>();
  /** Refusal counts by subject kind and limit. They are kept when a subject is removed. */
  readonly #refusals = new Map<string, number>();

  /** Loads all limits and caches from the shard, unless they are preloaded. */
  constructor(deps: LimitEnforcerDependencies, preloaded?: PreloadedLimitsAndCaches) {
    this.#deps = deps;
    this.#subjects = new LimitSubjectStore(
      {
        ...deps,
        onChange: (subject) => this.#changed(subject && [subject]),
        onRefused: (kind, limit, count) => {
          this.#refusals.set(kind + limit, (this.#refusals.get(kind + limit) ?? 0) + count);
        },
      },
      preloaded?.limits,
    );
    this.caches = new KeyCaches(deps, () => this.#changed([]), preloaded?.caches);
    deps.namespaces.caches = this.caches;
    this.#quotas = new QuotaEnforcer(deps, this.#subjects, this.caches);
    this.isOn = this.#subjects.size > 0;
  }

  /** Starts measuring usage and enforcing caches and quotas. Repeated calls have no effect. */
  start({ hasQuotas } = { hasQuotas: true }): void {
    this.caches.start();
    this.#quotas.start({ hasQuotas });
  }

  close(): void {
    this.caches.close();
    this.#quotas.close();
  }

  /** Reloads the limits after another process has changed the rows at `keys`, or any. */
  reload(keys?: readonly Key[]): void {
    const { tip } = this.#deps.shard;
    for (const store of [this.#subjects, this.caches]) {
      if (keys === undefined) store.reload(tip);
      else store.reloadRows(tip, keys);
    }
  }

  /** All subjects that have limits, in no particular order. */
  get subjects(): readonly LimitSubject[] {
    return limitSubjectKindNames.flatMap((kind) => [...this.#subjects.of(kind).values()]);
  }

  find(name: LimitSubjectName): LimitSubject | undefined {
    return this.#subjects.find(name);
  }

  /** The subjects whose usage the other processes may not know yet. */
  get changedSubjects(): Pick<ChangedEntries<unknown, LimitSubject>, "take" | "addAll"> {
    return this.#subjects.changed;
  }

  get hasStorageQuotas(): boolean {
    return this.#quotas.hasStorageQuotas;
  }

  /** Returns the lowest storage quota of a namespace and its ancestors, or Infinity. */
  storageQuotaOf(namespace: string): number {
    const subjects = this.#subjects.forNamespace(namespace);
    return Math.min(...subjects.map(({ max }) => max.storageBytes ?? Infinity));
  }

  /** Returns the number of pending events on this shard that count towards the subject's quota. */
  pendingHere(subject: LimitSubject): number {
    return this.#quotas.pendingHere(subject);
  }

  /** Returns the bytes on this shard that count towards the subject's quota. */
  storedHere(subject: LimitSubject): number {
    return this.#quotas.storedHere(subject);
  }

  /** Remeasures storage after rows were added or removed without a quota check. */
  measureAgain(): void {
    this.#quotas.measureAgain();
  }

  /** Calls `listener` whenever limits or caches are set or removed. */
  onChange(listener: LimitListener): void {
    this.#listeners.add(listener);
  }

  /** Charges a request against its limits, or throws LIMIT_EXCEEDED without charging any rate. */
  admit(request: MeteredRequest): void {
    const { slot } = request;
    const subjects = this.#subjectsOf(request);
    const full = slot?.firstFullSubject(subjects);
    if (full !== undefined) throw full.refuse("connections");
    slot?.move(subjects);
    const now = this.#deps.clock.monotonic();
    const uses = this.#usesOf(request.batch);
    let longest: { subject: LimitSubject; limit: LimitName; waitMs: number } | undefined;
    for (const subject of subjects) {
      for (const { amount, limit, rate } of subject.rates) {
        const shouldCheck = (uses?.get(rate) ?? 0) % BATCH_REQUESTS_MAX === 0;
        const waitMs = shouldCheck && (request.amounts[amount] ?? 0) > 0 ? rate.waitMs(now) : 0;
        if (waitMs > (longest?.waitMs ?? 0)) longest = { subject, limit, waitMs };
      }
    }
    if (longest !== undefined) throw longest.subject.refuse(longest.limit, longest.waitMs);
    consumeRateLimits(subjects, request.amounts, { now, uses });
  }

  /**
   * Charges additional usage to an admitted request. Returns how many ms the sender must wait
   * before sending more.
   */
  charge(scope: RequestSenderAndTarget, amounts: RequestUsage): number {
    const now = this.#deps.clock.monotonic();
    const subjects = this.#subjectsOf(scope);
    consumeRateLimits(subjects, amounts, { now });
    const used = subjects.flatMap(({ rates }) => rates.filter(({ amount }) => amounts[amount]));
    return Math.max(0, ...used.map(({ rate }) => rate.waitMs(now)));
  }

  get limitsConnections(): boolean {
    return this.subjects.some(({ max }) => max.connections !== undefined);
  }

  /** Counts a connection that was opened before its limit was set, if the limit allows it. */
  assignSlot(slot: ConnectionLimitSlot, scope: RequestSenderAndTarget): void {
    const subjects = this.#subjectsOf(scope);
    if (slot.firstFullSubject(subjects) === undefined) slot.move(subjects);
  }

  /** Like admit(), for a write of points that has already been authorized. */
  admitPoints(
    sender: RequestSender & Pick<MeteredRequest, "batch">,
    database: string,
    lines: Uint8Array,
  ): void {
    if (!this.isOn) return;
    this.checkStorageQuota(database);
    const scope = { account: sender.account, key: sender.key, database };
    const counts = this.#subjectsOf(scope).some(({ max }) => max.pointsPerSecond !== undefined);
    const amounts = { databaseBytes: lines.length, points: counts ? countLines(lines) : 0 };
    this.admit({ ...scope, amounts, batch: sender.batch });
  }

  /** Throws LIMIT_EXCEEDED if a database of time series has used up its storage. */
  checkStorageQuota(database: string): void {
    this.#quotas.checkDatabase(database);
  }

  /**
   * Replaces a subject's limits. Rejects with INVALID_ARGUMENT, or NOT_FOUND for an unknown
   * subject.
   */
  async set(name: LimitSubjectName, values: LimitValues): Promise<readonly LimitReport[]> {
    checkLimitValues(name.kind, values);
    if (!this.#exists(name)) {
      const hint = name.kind === "keys" ? "; the name of a key is DATABASE/KEY" : "";
      const what = `${limitSubjectKinds[name.kind]} ${name.name.slice(0, 300)}`;
      throw new CronosError("NOT_FOUND", `Cannot limit ${what}: it does not exist${hint}`);
    }
    return this.#reportsOf(await this.#subjects.put(name, values));
  }

  /** Removes a subject's limits. Resolves to true if it had any. */
  remove(name: LimitSubjectName): Promise<boolean> {
    return this.#subjects.delete(name);
  }

  /** Lists the limits, sorted by subject kind, name and limit. */
  list(isShown?: SubjectFilter): readonly LimitReport[] {
    return finishSteps(this.#listInSteps(isShown));
  }

  /** Works like list(), with pauses, because it may have to measure each subject. */
  listInSlices(isShown?: SubjectFilter): Promise<readonly LimitReport[]> {
    return this.#deps.model.reads.steps(this.#listInSteps(isShown));
  }

  /** Returns statistics for every valid combination of subject kind and limit. */
  statistics(reports: readonly LimitReport[] = this.list()): readonly LimitStatistics[] {
    return limitSubjectKindNames.flatMap((kind) => {
      return limitsOfKind(kind).map((limit) => {
        const own = reports.filter((each) => each.kind === kind && each.limit === limit);
        const usedRatioMax = own.reduce((most, { used, max }) => Math.max(most, used / max), 0);
        const refused = this.#refusals.get(kind + limit) ?? 0;
        return { kind, limit, subjects: own.length, usedRatioMax, refused };
      });
    });
  }

  /** Returns the subject name of an API key, in the form "database/key". */
  nameOfKey({ databaseId, name }: VerifiedApiKey): string {
    return `${this.#deps.series.catalog.databaseById(databaseId)?.name ?? ""}/${name}`;
  }

  *#listInSteps(isShown: SubjectFilter = () => true): Steps<LimitReport[]> {
    const reports: LimitReport[] = [];
    let count = 0;
    for (const subject of this.#subjects.all) {
      if (isShown(subject)) reports.push(...this.#reportsOf(subject));
      if (++count % SUBJECTS_PER_STEP === 0) yield;
    }
    return reports;
  }

  #changed(subjects?: readonly LimitSubject[]): void {
    this.isOn = this.#subjects.size > 0;
    this.#quotas.changed(subjects);
    for (const listener of this.#listeners) listener(subjects);
  }

  #subjectsOf({
    account,
    key,
    namespaces = [],
    database,
  }: RequestSenderAndTarget): readonly LimitSubject[] {
    const subjects = this.#subjects;
    const found: LimitSubject[] = [];
    const add = (subject: LimitSubject | undefined): void => {
      if (subject !== undefined && !found.includes(subject)) found.push(subject);
    };
    if (account !== undefined) add(subjects.of("users").get(account.name));
    if (key !== undefined) add(subjects.of("keys").get(this.nameOfKey(key)));
    if (database !== undefined) add(subjects.of("databases").get(database));
    for (const namespace of namespaces) {
      const over = subjects.forNamespace(namespace);
      // Charge a namespace only if the user may access it, or denied requests could use up another
      // tenant's allowance.
      if (over.length > 0 && mayEnter(account, namespace)) over.forEach(add);
    }
    return found;
  }

  #usesOf(batch: object | undefined): Map<TokenBucketRateLimiter, number> | undefined {
    if (batch === undefined) return undefined;
    const uses = this.#batches.get(batch) ?? new Map<TokenBucketRateLimiter, number>();
    this.#batches.set(batch, uses);
    return uses;
  }

  #exists({ kind, name }: LimitSubjectName): boolean {
    const { users, shard, series } = this.#deps;
    if (kind === "users") return users.find(toBinaryString(name)) !== undefined;
    if (kind === "namespaces") return namespaceExistsInView(shard.tip, name);
    if (kind === "databases") return series.catalog.database(name) !== undefined;
    const [databaseName = "", ...keyName] = name.split("/");
    const database = series.catalog.database(databaseName);
    if (database === undefined) return false;
    return series.apiKeys.get(database.id, keyName.join("/")) !== undefined;
  }

  #reportsOf(subject: LimitSubject): LimitReport[] {
    const { kind, name } = subject;
    return limitsOfKind(kind).flatMap((limit) => {
      const max = subject.max[limit];
      if (max === undefined) return [];
      const refused = subject.refused.get(limit) ?? 0;
      return [{ kind, name, limit, max, used: this.#used(subject, limit), refused }];
    });
  }

  #used(subject: LimitSubject, limit: LimitName): number {
    if (limit === "connections") return subject.connectionCount;
    const { rate } = subject.rates.find((each) => each.limit === limit) ?? {};
    return rate?.used(this.#deps.clock.monotonic()) ?? this.#quotas.used(subject, limit);
  }
}

function consumeRateLimits(
  subjects: readonly LimitSubject[],
  amounts: RequestUsage,
  {
    now,
    uses,
  }: { readonly now: number; readonly uses?: Map<TokenBucketRateLimiter, number> | undefined },
): void {
  for (const { rates, noteUse } of subjects) {
    if (rates.length > 0) noteUse();
    for (const { amount, rate } of rates) {
      const taken = amounts[amount] ?? 0;
      if (taken === 0) continue;
      rate.take(taken, now);
      uses?.set(rate, (uses.get(rate) ?? 0) + 1);
    }
  }
}

function mayEnter(account: Account | undefined, namespace: string): boolean {
  if (account === undefined || account.access.isUnrestricted) return true;
  return account.access.mayUseNamespace(toBinaryString(namespace));
}

/** Counts the non-empty lines. Each counts as a point, even if it is invalid. */
function countLines(lines: Uint8Array): number {
  let count = 0;
  for (let start = 0; start < lines.length;) {
    const found = lines.indexOf(newline, start);
    const end = found < 0 ? lines.length : found;
    if (end > start) count++;
    start = end + 1;
  }
  return count;
}
