/**
 * Enforces the quotas of namespaces and databases. The checks are hooks in the shard and the
 * models, so no write path can bypass them. Each hook is installed only while some quota needs it.
 *
 *   keys, ordered maps, documents   every operation, by the rows that it writes (row-changes.ts)
 *   events                          every publish, schedule run and move (topic-usage-meter.ts)
 *   results, schedules, runs, …     counted as rows, but checked only for new work
 *   points                          before a write, by the last measurement (point-bytes.ts)
 *   series                          whenever a series is created
 *   caches (key-caches.ts)          like keys, but a full cache usually evicts instead
 *
 * Only new work is rejected. Consumers may exceed a limit (overdraft.ts). See docs/design/limits.md.
 */
import { toCronosError } from "../../base/errors.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import type { Steps } from "../../base/steps.ts";
import type {
  EventsModel,
  PublishQuotaUsage,
  QuotaRoom,
} from "../../models/events/events-model.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { Shard } from "../../shard/shard.ts";
import type {
  PreparedWrite,
  UsagePart,
  UsageByShard,
  WriteOutcomeListener,
} from "../../shard/write-usage.ts";
import type { StagedWrites } from "../../shard/staged-writes.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import type { SeriesWriteService } from "../series/results/write-service.ts";
import type { SeriesModels } from "../series/state/series-models.ts";
import { KeyCache } from "./key-cache.ts";
import type { KeyCaches } from "./key-caches.ts";
import type { LimitName } from "./limit-names.ts";
import { isBelowCeiling, mayOverdraw, totalGrowth } from "./overdraft.ts";
import type { Fullness, Growth } from "./overdraft.ts";
import { PointStorageMeter } from "./point-bytes.ts";
import { RowStorageMeter } from "./row-bytes.ts";
import {
  computeAdmittedUsageDeltas,
  computeStorageUsageDeltas,
  measureStagedWrites,
} from "./row-changes.ts";
import type { StagedUsage, StorageUsageDelta } from "./row-changes.ts";
import { QuotaOwnerCache } from "./row-owners.ts";
import { RemotePointStorageMeter } from "./remote-point-bytes.ts";
import type { LimitSubject } from "./subject.ts";
import type { LimitSubjectStore } from "./limit-subject-store.ts";
import { TopicUsageMeter } from "./topic-usage-meter.ts";

export interface QuotaEnforcerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly model: EventsModel;
  readonly namespaces: NamespacesService;
  readonly series: SeriesModels;
  readonly seriesWrites: Pick<SeriesWriteService, "limitSeries">;
  readonly warnings: WarningThrottle;
}

/** The usage of a namespace that has quotas, including its descendants. */
interface NamespaceUse {
  readonly subject: LimitSubject;
  readonly topics: TopicUsageMeter;
  /** The size of the namespace's rows. It is measured only if there is a storage quota. */
  readonly rows: RowStorageMeter | undefined;
}

type Owner = NamespaceUse | KeyCache;

type PreparedPart = UsagePart & { readonly shard: number };

interface StagedMeasurement {
  readonly owners: QuotaOwnerCache<Owner> | undefined;
  readonly usage: StagedUsage<Owner>;
}

/** A measurement that runs in steps of a few milliseconds. */
interface Measure {
  readonly isDue: boolean;
  step(): void;
}

/** The interval between checks for a due measurement. */
const POLL_MS = 1_000;
/**
 * Each pause is this many times as long as the preceding step, so measuring uses 5% of the time.
 */
const PAUSE_FACTOR = 19;
const FAILURE_PAUSE_MS = 60_000;
/** The maximum number of steps run synchronously at startup. Each takes about a millisecond. */
const START_STEPS_MAX = 250;

export class QuotaEnforcer {
  hasStorageQuotas = false;
  readonly #deps: QuotaEnforcerDependencies;
  readonly #subjects: LimitSubjectStore;
  readonly #caches: KeyCaches;
  readonly #points: readonly [PointStorageMeter, RemotePointStorageMeter];
  readonly #uses = new Map<LimitSubject, NamespaceUse>();
  #owners: QuotaOwnerCache<Owner> | undefined;
  /** A measurement is valid until `#owners` is replaced. */
  readonly #staged = new WeakMap<StagedWrites, StagedMeasurement>();
  #measuresPoints = false;
  /** The measurements that have not had a step yet in the current round. */
  #round: (Owner | Measure)[] = [];
  #namespacesVersion: number;
  #timer: Timer | undefined;
  #isRunning = false;
  /** If false, only caches are enforced. */
  #hasQuotas = false;

  constructor(deps: QuotaEnforcerDependencies, subjects: LimitSubjectStore, caches: KeyCaches) {
    this.#caches = caches;
    this.#deps = deps;
    this.#subjects = subjects;
    this.#points = [
      new PointStorageMeter(deps),
      new RemotePointStorageMeter(deps.series.spread, deps.clock),
    ];
    this.#namespacesVersion = deps.namespaces.version;
  }

  /** Measures usage before it returns, because overdue background work writes at once. */
  start({ hasQuotas }: { readonly hasQuotas: boolean }): void {
    if (this.#isRunning && (this.#hasQuotas || !hasQuotas)) return;
    this.#isRunning = true;
    this.#hasQuotas = hasQuotas;
    const databases = this.#limited("databases");
    this.#deps.seriesWrites.limitSeries({
      seriesMax: ({ name }) => databases.get(name)?.max.series ?? Infinity,
      refused: ({ name }) => databases.get(name)?.countRefusal("series"),
    });
    this.changed();
    // With more measurements than steps, none would get beyond its first step, and the first write to
    // a namespace runs that step anyway. No write starts the measurements of points, so they run now.
    const isCrowded = this.#measures().filter(isDue).length >= START_STEPS_MAX;
    const stepsMax = isCrowded ? this.#points.length : START_STEPS_MAX;
    for (let steps = 0; steps < stepsMax; steps++) if (!this.#step()) break;
  }

  close(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
  }

  /** Updates the hooks and measurements after a cache, or the limits of these or any subjects, have changed. */
  changed(changed?: readonly LimitSubject[]): void {
    if (!this.#isRunning) return;
    const { shard, model } = this.#deps;
    const subjects = changed ?? [...this.#uses.keys(), ...this.#limited("namespaces").values()];
    for (const each of subjects) this.#updateUse(each);
    this.hasStorageQuotas = hasMeteredRows(this.#uses.values());
    const hasOwners = this.#uses.size + this.#caches.active.size > 0;
    this.#owners = hasOwners ? this.#newOwners() : undefined;
    // Install the write check even without storage quotas, because it also detects new namespaces.
    shard.guard = hasOwners ? (...write) => this.#checkRows(...write) : undefined;
    shard.admittedGuard = this.hasStorageQuotas ? (it) => this.#countAdmitted(it) : undefined;
    shard.stager.inspect = hasOwners ? (it) => this.#measureStaged(it) : undefined;
    model.onStored = this.#uses.size === 0 ? undefined : (events) => this.#checkEvents(events);
    model.onUnchecked = this.#uses.size === 0 ? undefined : (...it) => this.#noteEvents(...it);
    model.quotaRooms = (tx, namespaceIds) => this.#roomsOf(tx, namespaceIds);
    const databases = [...this.#limited("databases").values()];
    this.#measuresPoints = databases.some(({ max }) => max.storageBytes !== undefined);
    this.#round = [];
    this.#wait(0);
    if (changed === undefined) this.#caches.checkAll();
  }

  #limited(kind: "namespaces" | "databases"): ReadonlyMap<string, LimitSubject> {
    return this.#hasQuotas ? this.#subjects.of(kind) : new Map();
  }

  /** Returns a subject's usage of a quota. On a follower, this is always 0. */
  used(subject: LimitSubject, limit: LimitName): number {
    if (!this.#isRunning || !this.#hasQuotas) return 0;
    if (subject.kind === "databases") return this.#usedOfDatabase(subject.name, limit);
    const use = this.#uses.get(subject);
    if (use === undefined) return 0;
    this.#followNamespaces();
    use.topics.count();
    if (limit === "pendingEvents") return use.topics.pending + subject.elsewhere.pendingEvents;
    measureRows(use);
    return storageOf(use);
  }

  /** Returns the bytes that count towards a namespace's storage quota on this shard only. */
  storedHere(subject: LimitSubject): number {
    const use = this.#uses.get(subject);
    if (use?.rows === undefined) return 0;
    this.#followNamespaces();
    if (use.topics.isStale || use.topics.mayHaveShrunk) use.topics.count();
    measureRows(use);
    subject.overdraft.note(0, { isFull: isOverQuota(use, 0) });
    return use.rows.bytes + use.topics.bytes;
  }

  /** Returns the pending events that count towards a namespace's quota on this shard only. */
  pendingHere(subject: LimitSubject): number {
    const use = this.#uses.get(subject);
    if (use === undefined || subject.max.pendingEvents === undefined) return 0;
    use.topics.count();
    return use.topics.pending;
  }

  measureAgain(): void {
    for (const { rows } of this.#uses.values()) rows?.measureAgain();
    for (const { rows } of this.#caches.active.values()) rows.measureAgain();
  }

  /** Throws LIMIT_EXCEEDED if a database has used up its storage. */
  checkDatabase(name: string): void {
    const subject = this.#subjects.of("databases").get(name);
    const max = subject?.max.storageBytes;
    if (subject === undefined || max === undefined) return;
    if (this.#usedOfDatabase(name, "storageBytes") >= max) throw subject.refuse("storageBytes");
  }

  #updateUse(subject: LimitSubject): void {
    const { max, name } = subject;
    const hasRows = max.storageBytes !== undefined;
    const isCurrent = this.#limited("namespaces").get(name) === subject;
    if (!isCurrent || (!hasRows && max.pendingEvents === undefined))
      return void this.#uses.delete(subject);
    const known = this.#uses.get(subject);
    if (known !== undefined && hasRows === (known.rows !== undefined)) return;
    const topics = known?.topics ?? new TopicUsageMeter(this.#deps, name);
    const rows = hasRows ? new RowStorageMeter(this.#deps.shard, name) : undefined;
    this.#uses.set(subject, { subject, topics, rows });
  }

  #newOwners(): QuotaOwnerCache<Owner> {
    const { active } = this.#caches;
    const owners = new QuotaOwnerCache<Owner>(this.#deps, (path) => this.#usesAt(path), active);
    owners.hasStorageQuotas = this.hasStorageQuotas;
    return owners;
  }

  #usesOf(view: ReadView, namespaceId: number): readonly NamespaceUse[] {
    this.#followNamespaces();
    // If the running operation has created or moved a namespace, resolve the path in its view
    // instead of the cache.
    const tree = this.#deps.namespaces.isChangedIn(view) ? view : undefined;
    const path = tree && this.#deps.namespaces.pathIn(tree, namespaceId);
    if (path !== undefined) return this.#usesAt(path);
    return this.#owners?.ofNamespace(namespaceId).filter((owner) => "subject" in owner) ?? [];
  }

  #usesAt(path: string): NamespaceUse[] {
    return this.#subjects.forNamespace(path).flatMap((subject) => this.#uses.get(subject) ?? []);
  }

  /**
   * Discards the cached usage after a namespace was moved or removed, or writes were rolled back.
   */
  #followNamespaces(): void {
    const { version } = this.#deps.namespaces;
    if (version === this.#namespacesVersion) return;
    this.#namespacesVersion = version;
    this.measureAgain();
    if (this.#owners !== undefined) this.#owners = this.#newOwners();
  }

  *#measureStaged(staged: StagedWrites): Steps<void> {
    this.#followNamespaces();
    const owners = this.#owners;
    const usage = yield* measureStagedWrites(staged, this.#deps.shard.tip, this.#newOwners());
    this.#staged.set(staged, { owners, usage });
  }

  #checkRows(
    operation: OperationTransaction,
    prepared?: PreparedWrite,
  ): WriteOutcomeListener | undefined {
    this.#followNamespaces();
    if (this.#owners === undefined) return undefined;
    const measured = operation.staged && this.#staged.get(operation.staged);
    const changes =
      measured?.owners === this.#owners
        ? measured.usage(operation)
        : computeStorageUsageDeltas(operation, this.#deps.shard.tip, this.#owners);
    const others = operation.preparedUsage && this.#partsByOwner(operation.preparedUsage);
    const checked = Array.from(changes, ([owner, change]) => {
      if ("topics" in owner) operation.onUndone(() => owner.topics.invalidate());
      const growth = change.growth(operation.consumedBytes, prepared?.historyBytes);
      if (prepared?.parts !== undefined && isCheckedInTotal(owner))
        prepared.parts.push(usagePartOf(owner, growth));
      else this.#check(owner, growth, others?.get(owner));
      others?.delete(owner);
      return { owner, change, growth };
    });
    for (const [owner, parts] of others ?? []) this.#check(owner, totalGrowth([]), parts);
    const listeners = checked.map(({ owner, change, growth }) =>
      this.#count(owner, change, growth),
    );
    return (isApplied) => listeners.forEach((listener) => listener(isApplied));
  }

  #countAdmitted(operation: OperationTransaction): void {
    this.#followNamespaces();
    if (this.#owners === undefined) return;
    const changes = computeAdmittedUsageDeltas(operation, this.#deps.shard.tip, this.#owners);
    for (const [owner, change] of changes) {
      owner.rows?.add(change);
      this.#noteUse(owner);
    }
  }

  #partsByOwner(byShard: UsageByShard): Map<Owner, PreparedPart[]> {
    const found = new Map<Owner, PreparedPart[]>();
    for (const [shard, { parts }] of byShard) {
      for (const part of parts) {
        const { owner: id } = part;
        const subject = typeof id === "string" ? this.#limited("namespaces").get(id) : undefined;
        const owner =
          typeof id === "number" ? this.#caches.active.get(id) : subject && this.#uses.get(subject);
        if (owner !== undefined) pushToMapList(found, owner, { ...part, shard });
      }
    }
    return found;
  }

  /** Throws if a write does not fit, together with the parts that other shards have prepared. */
  #check(owner: Owner, own: Growth, parts: readonly PreparedPart[] = []): void {
    const growth = parts.length === 0 ? own : totalGrowth([own, ...parts]);
    if (!growth.defines && growth.ownBytes <= 0) return;
    // The last report of such a shard may be old, or may already include its part.
    let unreported = 0;
    for (const { shard, storedBytes } of parts) {
      const reported =
        owner instanceof KeyCache
          ? owner.elsewhere.get(shard)?.bytes
          : owner.subject.storedByShard.get(shard);
      unreported += storedBytes - (reported ?? 0);
    }
    if (owner instanceof KeyCache) return owner.checkRoom(growth, unreported);
    if (this.#fits(owner, growth.bytes + unreported)) return;
    if (!mayOverdraw(growth, fullnessOf(owner, unreported)))
      throw owner.subject.refuse("storageBytes");
  }

  #count(owner: Owner, change: StorageUsageDelta, { ownBytes }: Growth): WriteOutcomeListener {
    const isCache = owner instanceof KeyCache;
    const { overdraft } = isCache ? owner : owner.subject;
    const isFull = isCache ? owner.isFull : isOverQuota(owner, change.bytes);
    overdraft.note(ownBytes, { isFull });
    if (isCache && change.adds) this.#caches.writers.noteWrite(owner);
    const listener = owner.rows?.add(change);
    this.#noteUse(owner);
    if (isCache && change.adds) {
      owner.noteWrite(change);
      this.#caches.grown(owner, change.bytes);
    }
    return (isApplied) => {
      listener?.(isApplied);
      this.#noteUse(owner);
      if (!isApplied) overdraft.note(-ownBytes, { isFull });
    };
  }

  #checkEvents(usage: PublishQuotaUsage): void {
    const { view, namespaceId, pending, isMoved = false, runBytes = 0, outputBytes = 0 } = usage;
    const uses = this.#usesOf(view, namespaceId);
    const tree = this.#deps.namespaces.isChangedIn(view) ? view : undefined;
    if (uses.length > 0 && usage.isCounted !== true) countEvents(uses, usage);
    const overdrawn: NamespaceUse[] = [];
    for (const use of uses) {
      const { subject, topics } = use;
      const max = (subject.max.pendingEvents ?? Infinity) - subject.elsewhere.pendingEvents;
      if (pending > 0 && (topics.pending > max || topics.isStale || tree)) topics.count(tree);
      if (pending > 0 && topics.pending > max) throw subject.refuse("pendingEvents");
      if (isMoved || this.#fits(use, runBytes, tree)) continue;
      if (outputBytes === 0 || !isBelowCeiling("output", runBytes, fullnessOf(use)))
        throw subject.refuse("storageBytes");
      overdrawn.push(use);
    }
    for (const { subject } of overdrawn) subject.overdraft.note(outputBytes, { isFull: true });
  }

  #noteEvents(tx: Transaction, namespaceId: number, mayAdd: boolean): void {
    for (const { topics, subject } of this.#usesOf(tx, namespaceId)) {
      tx.onApplied(() => {
        if (mayAdd) topics.invalidate();
        else topics.mayHaveShrunk = true;
        subject.noteUse();
      });
    }
  }

  #roomsOf(tx: Transaction, namespaceIds: Iterable<number>): Map<number, QuotaRoom[]> {
    const tree = this.#deps.namespaces.isChangedIn(tx) ? tx : undefined;
    const rooms = new Map<NamespaceUse, QuotaRoom>();
    const roomOf = (use: NamespaceUse): QuotaRoom => {
      return getOrCreate(rooms, use, () => measureRoom(use, tree));
    };
    const invalidate = (): void => rooms.forEach((_, { topics }) => topics.invalidate());
    tx.onUndone(invalidate, invalidate);
    return new Map(Array.from(namespaceIds, (id) => [id, this.#usesOf(tx, id).map(roomOf)]));
  }

  #fits(use: NamespaceUse, rowBytes: number, tree?: ReadView): boolean {
    const { topics } = use;
    const wasStale = topics.isStale;
    if (wasStale) topics.count(tree);
    measureRows(use);
    if (!wasStale && isOverQuota(use, rowBytes)) {
      topics.count(tree);
      measureRows(use);
    }
    return !isOverQuota(use, rowBytes);
  }

  #usedOfDatabase(name: string, limit: LimitName): number {
    const { catalog, index } = this.#deps.series;
    const database = catalog.database(name);
    if (database === undefined) return 0;
    const [own, others] = this.#points;
    if (limit === "storageBytes") return own.of(database) + others.of(database);
    return [...catalog.measurements(database)].reduce((sum, { id }) => {
      return sum + index.seriesCount(id);
    }, 0);
  }

  #measures(): (Owner | Measure)[] {
    const points = this.#measuresPoints ? this.#points : [];
    return [...this.#uses.values(), ...this.#caches.active.values(), ...points];
  }

  #continueMeasuring(measure: Owner | Measure): void {
    if ("step" in measure) return measure.step();
    if ("topics" in measure) {
      if (measure.topics.isStale) measure.topics.count();
      measure.rows?.setTopics(measure.topics.placement);
    }
    // A request may have completed the measurement since the round began.
    if (isDue(measure)) measure.rows?.step();
    this.#noteUse(measure);
  }

  #noteUse(owner: Owner): void {
    if (owner instanceof KeyCache) this.#caches.changed.add(owner.space.namespaceId);
    else owner.subject.noteUse();
  }

  #wait(ms: number): void {
    this.#timer?.cancel();
    const hasMeasures =
      this.#measuresPoints || this.hasStorageQuotas || this.#caches.active.size > 0;
    if (hasMeasures) this.#timer = this.#deps.clock.after(ms, () => this.#step());
  }

  /** Runs one measurement step and schedules the next. Returns false if nothing was measured. */
  #step(): boolean {
    const { clock, warnings } = this.#deps;
    const began = clock.monotonic();
    try {
      this.#followNamespaces();
      if (this.#round.length === 0) this.#round = this.#measures().filter(isDue);
      const measure = this.#round.pop();
      if (measure !== undefined) this.#continueMeasuring(measure);
      if (this.#round.length === 0) this.#caches.checkAll();
      const pauseMs = Math.max(1, (clock.monotonic() - began) * PAUSE_FACTOR);
      this.#wait(measure === undefined ? POLL_MS : pauseMs);
      return measure !== undefined;
    } catch (error) {
      warnings.warn("quotas", `Storage could not be measured: ${toCronosError(error).message}`);
      this.#wait(FAILURE_PAUSE_MS);
      return false;
    }
  }
}

function hasMeteredRows(uses: Iterable<NamespaceUse>): boolean {
  for (const { rows } of uses) if (rows !== undefined) return true;
  return false;
}

function isDue(measure: Owner | Measure): boolean {
  return "step" in measure ? measure.isDue : measure.rows?.isDue === true;
}

function measureRows({ rows, topics }: NamespaceUse): void {
  rows?.setTopics(topics.placement);
  rows?.begin();
}

function measureRoom(use: NamespaceUse, tree: ReadView | undefined): QuotaRoom {
  const { max, elsewhere } = use.subject;
  use.topics.count(tree);
  measureRows(use);
  return {
    pending: (max.pendingEvents ?? Infinity) - elsewhere.pendingEvents - use.topics.pending,
    bytes: (max.storageBytes ?? Infinity) - storageOf(use),
  };
}

function storageOf({ subject, rows, topics }: NamespaceUse): number {
  return (rows?.bytes ?? 0) + topics.bytes + subject.elsewhere.storageBytes;
}

function fullnessOf(use: NamespaceUse, unreportedBytes = 0): Fullness {
  const { max, overdraft, elsewhere } = use.subject;
  return {
    max: max.storageBytes ?? Infinity,
    usedBytes: storageOf(use) + unreportedBytes,
    overdraftBytes: overdraft.bytes + elsewhere.overdraftBytes,
  };
}

function isOverQuota(use: NamespaceUse, addedBytes: number): boolean {
  return storageOf(use) + addedBytes > (use.subject.max.storageBytes ?? Infinity);
}

/** Whether a cache can evict depends on the shard, so each shard checks its own part. */
function isCheckedInTotal(owner: Owner): boolean {
  return owner instanceof KeyCache
    ? owner.settings.policy === "noeviction"
    : owner.rows !== undefined;
}

function usagePartOf(owner: Owner, growth: Growth): UsagePart {
  if (owner instanceof KeyCache)
    return { ...growth, owner: owner.space.namespaceId, storedBytes: owner.ownBytes };
  const { subject, topics, rows } = owner;
  if (topics.isStale || isOverQuota(owner, growth.bytes)) topics.count();
  measureRows(owner);
  return { ...growth, owner: subject.name, storedBytes: (rows?.bytes ?? 0) + topics.bytes };
}

function countEvents(
  uses: readonly NamespaceUse[],
  { view, pending, bytes }: PublishQuotaUsage,
): void {
  for (const { topics, subject } of uses) {
    topics.add(pending, bytes);
    subject.noteUse();
  }
  // A meter with many topics is not counted again at once, so invalidating it is not enough.
  const correct = (sign: number) => (): void => {
    for (const { topics } of uses) {
      topics.add(sign * pending, sign * bytes);
      topics.invalidate();
    }
  };
  view.onUndone(correct(-1), correct(1));
}
