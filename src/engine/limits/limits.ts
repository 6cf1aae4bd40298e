/**
 * The limits of a database. Protocols ask admit() before each request, which is about rates and
 * connections. Quotas (quotas.ts) are checked where data is written, whichever way it came.
 *
 * While no limit is set, all of it costs a look at `isOn`. What is counted is in the memory of this
 * node, and begins anew with each start.
 */
import { CronosError } from "../../base/errors.ts";
import { namespaceExistsIn } from "../../models/namespaces/namespaces.ts";
import { binary } from "../auth/binary.ts";
import type { ShownKey } from "../series/access/series-keys.ts";
import type { Account, Users } from "../auth/users.ts";
import { checkLimitValues, kindNames, limitsOfKind, subjectKinds } from "./limit-names.ts";
import type { LimitName, LimitValues, SubjectKind, SubjectName } from "./limit-names.ts";
import { Quotas } from "./quotas.ts";
import type { QuotasParts } from "./quotas.ts";
import type { Rate } from "./rate.ts";
import type { ConnectionSlot } from "./connection-slot.ts";
import type { Amounts, Subject } from "./subject.ts";
import { Subjects } from "./subjects.ts";

export interface LimitsParts extends QuotasParts {
  readonly users: Pick<Users, "find">;
}

/** Who sends a request: a user, or the holder of an API key. */
export interface Sender {
  readonly account?: Account | undefined;
  readonly key?: ShownKey | undefined;
}

/** A sender, and what the request is about. */
export interface RequestPlace extends Sender {
  readonly namespaces?: readonly string[] | undefined;
  /** Of a write of points that is allowed. */
  readonly database?: string | undefined;
}

export interface LimitedRequest extends RequestPlace {
  readonly amounts: Amounts;
  /** Of its connection, which is counted from now on. */
  readonly slot?: ConnectionSlot | undefined;
  /**
   * The transaction that it is part of. That is one batch: only its first use of a rate can be
   * refused, or a transaction of more requests than a second allows could never end.
   */
  readonly batch?: object | undefined;
}

/** One limit of one subject. */
export interface LimitReport extends SubjectName {
  readonly limit: LimitName;
  readonly max: number;
  readonly used: number;
  readonly refused: number;
}

/** One limit of all subjects of a kind. */
export interface LimitFigures {
  readonly kind: SubjectKind;
  readonly limit: LimitName;
  readonly subjects: number;
  /** Of the subject that is nearest to its limit: used / max. */
  readonly usedRatioMax: number;
  readonly refused: number;
}

/** Requests of a transaction after which it is asked again: it must not go on for ever. */
const BATCH_REQUESTS_MAX = 100_000;
const newline = 10;

export class Limits {
  /** Some limit is set. */
  isOn: boolean;
  readonly #parts: LimitsParts;
  readonly #subjects: Subjects;
  readonly #quotas: Quotas;
  readonly #listeners = new Set<() => void>();
  /** How often each transaction has used each rate. */
  readonly #batches = new WeakMap<object, Map<Rate, number>>();
  /** By kind and limit; they outlast the subjects. */
  readonly #refusals = new Map<string, number>();

  constructor(parts: LimitsParts) {
    this.#parts = parts;
    this.#subjects = new Subjects({
      ...parts,
      onChange: () => this.#changed(),
      onRefused: (kind, limit, count) => {
        this.#refusals.set(kind + limit, (this.#refusals.get(kind + limit) ?? 0) + count);
      },
    });
    this.#quotas = new Quotas(parts, this.#subjects);
    this.isOn = this.#subjects.size > 0;
  }

  /** Measures usage and enforces quotas from now on. Harmless when repeated. */
  start(): void {
    this.#quotas.start();
  }

  close(): void {
    this.#quotas.close();
  }

  /** The rows are a copy, and were changed. */
  reload(): void {
    this.#subjects.reload(this.#parts.shard.tip);
  }

  /** In no order. */
  get subjects(): readonly Subject[] {
    return kindNames.flatMap((kind) => [...this.#subjects.of(kind).values()]);
  }

  /** Pending events that count for a subject's quota on this shard. */
  pendingHere(subject: Subject): number {
    return this.#quotas.pendingHere(subject);
  }

  /** Bytes that count for a subject's quota on this shard. */
  storedHere(subject: Subject): number {
    return this.#quotas.storedHere(subject);
  }

  /** Rows have come or gone that quotas were not asked about. */
  measureAgain(): void {
    this.#quotas.measureAgain();
  }

  /** Reports when limits were set or removed. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Counts a request; or throws LIMIT_EXCEEDED, and it takes nothing. */
  admit(request: LimitedRequest): void {
    const { slot } = request;
    const subjects = this.#subjectsOf(request);
    const full = slot?.lacking(subjects);
    if (full !== undefined) throw full.refuse("connections");
    slot?.move(subjects);
    const now = this.#parts.clock.monotonic();
    const uses = this.#usesOf(request.batch);
    let longest: { subject: Subject; limit: LimitName; waitMs: number } | undefined;
    for (const subject of subjects) {
      for (const { amount, limit, rate } of subject.rates) {
        const isAsked = (uses?.get(rate) ?? 0) % BATCH_REQUESTS_MAX === 0;
        const waitMs = isAsked && (request.amounts[amount] ?? 0) > 0 ? rate.waitMs(now) : 0;
        if (waitMs > (longest?.waitMs ?? 0)) longest = { subject, limit, waitMs };
      }
    }
    if (longest !== undefined) throw longest.subject.refuse(longest.limit, longest.waitMs);
    take(subjects, request.amounts, { now, uses });
  }

  /**
   * Counts what belongs to a request that was admitted. Returns how many ms the sender would have
   * to wait with more.
   */
  charge(place: RequestPlace, amounts: Amounts): number {
    const now = this.#parts.clock.monotonic();
    const subjects = this.#subjectsOf(place);
    take(subjects, amounts, { now });
    const used = subjects.flatMap(({ rates }) => rates.filter(({ amount }) => amounts[amount]));
    return Math.max(0, ...used.map(({ rate }) => rate.waitMs(now)));
  }

  /** Counts a connection that was there before its limit, if there is room for it. */
  assignSlot(slot: ConnectionSlot, place: RequestPlace): void {
    const subjects = this.#subjectsOf(place);
    if (slot.lacking(subjects) === undefined) slot.move(subjects);
  }

  /** The same as admit() for the points of a request, which the sender may write. */
  admitPoints(
    sender: Sender & Pick<LimitedRequest, "batch">,
    database: string,
    lines: Uint8Array,
  ): void {
    if (!this.isOn) return;
    this.checkRoom(database);
    const place = { account: sender.account, key: sender.key, database };
    const counts = this.#subjectsOf(place).some(({ max }) => max.pointsPerSecond !== undefined);
    const amounts = { databaseBytes: lines.length, points: counts ? countLines(lines) : 0 };
    this.admit({ ...place, amounts, batch: sender.batch });
  }

  /** Throws LIMIT_EXCEEDED if a database of time series has used up its storage. */
  checkRoom(database: string): void {
    this.#quotas.checkDatabase(database);
  }

  /** Replaces the limits of a subject. Rejects with INVALID_ARGUMENT and NOT_FOUND. */
  async set(name: SubjectName, values: LimitValues): Promise<readonly LimitReport[]> {
    checkLimitValues(name.kind, values);
    if (!this.#exists(name)) {
      const hint = name.kind === "keys" ? "; the name of a key is DATABASE/KEY" : "";
      const what = `${subjectKinds[name.kind]} ${name.name.slice(0, 300)}`;
      throw new CronosError("NOT_FOUND", `Cannot limit ${what}: it does not exist${hint}`);
    }
    return this.#reportsOf(await this.#subjects.put(name, values));
  }

  /** Resolves with whether the subject had limits. */
  remove(name: SubjectName): Promise<boolean> {
    return this.#subjects.delete(name);
  }

  /** By kind, name and limit. */
  list(isShown: (name: SubjectName) => boolean = () => true): readonly LimitReport[] {
    return this.#subjects.all.filter(isShown).flatMap((subject) => this.#reportsOf(subject));
  }

  /** For each combination that can be set. */
  figures(): readonly LimitFigures[] {
    const reports = this.list();
    return kindNames.flatMap((kind) => {
      return limitsOfKind(kind).map((limit) => {
        const own = reports.filter((each) => each.kind === kind && each.limit === limit);
        const usedRatioMax = own.reduce((most, { used, max }) => Math.max(most, used / max), 0);
        const refused = this.#refusals.get(kind + limit) ?? 0;
        return { kind, limit, subjects: own.length, usedRatioMax, refused };
      });
    });
  }

  /** "database/key" */
  nameOfKey({ databaseId, name }: ShownKey): string {
    return `${this.#parts.series.catalog.databaseById(databaseId)?.name ?? ""}/${name}`;
  }

  #changed(): void {
    this.isOn = this.#subjects.size > 0;
    this.#quotas.changed();
    for (const listener of this.#listeners) listener();
  }

  #subjectsOf({ account, key, namespaces = [], database }: RequestPlace): readonly Subject[] {
    const subjects = this.#subjects;
    const found: Subject[] = [];
    const add = (subject: Subject | undefined): void => {
      if (subject !== undefined && !found.includes(subject)) found.push(subject);
    };
    if (account !== undefined) add(subjects.of("users").get(account.name));
    if (key !== undefined) add(subjects.of("keys").get(this.nameOfKey(key)));
    if (database !== undefined) add(subjects.of("databases").get(database));
    for (const namespace of namespaces) {
      const over = subjects.over(namespace);
      // Otherwise everybody could use up the allowance of others, with requests that are denied.
      if (over.length > 0 && mayEnter(account, namespace)) over.forEach(add);
    }
    return found;
  }

  #usesOf(batch: object | undefined): Map<Rate, number> | undefined {
    if (batch === undefined) return undefined;
    const uses = this.#batches.get(batch) ?? new Map<Rate, number>();
    this.#batches.set(batch, uses);
    return uses;
  }

  #exists({ kind, name }: SubjectName): boolean {
    const { users, shard, series } = this.#parts;
    if (kind === "users") return users.find(binary(name)) !== undefined;
    if (kind === "namespaces") return namespaceExistsIn(shard.tip, name);
    if (kind === "databases") return series.catalog.database(name) !== undefined;
    const [databaseName = "", ...keyName] = name.split("/");
    const database = series.catalog.database(databaseName);
    if (database === undefined) return false;
    return series.apiKeys.get(database.id, keyName.join("/")) !== undefined;
  }

  #reportsOf(subject: Subject): LimitReport[] {
    const { kind, name } = subject;
    return limitsOfKind(kind).flatMap((limit) => {
      const max = subject.max[limit];
      if (max === undefined) return [];
      const refused = subject.refused.get(limit) ?? 0;
      return [{ kind, name, limit, max, used: this.#used(subject, limit), refused }];
    });
  }

  #used(subject: Subject, limit: LimitName): number {
    if (limit === "connections") return subject.connectionCount;
    const { rate } = subject.rates.find((each) => each.limit === limit) ?? {};
    return rate?.used(this.#parts.clock.monotonic()) ?? this.#quotas.used(subject, limit);
  }
}

function take(
  subjects: readonly Subject[],
  amounts: Amounts,
  { now, uses }: { readonly now: number; readonly uses?: Map<Rate, number> | undefined },
): void {
  for (const { rates } of subjects) {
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
  return account.access.mayEnter(binary(namespace));
}

/** Lines that are not empty: each is a point, or meant to be one. */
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
