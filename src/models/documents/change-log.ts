/**
 * Decides which document changes are stored, and tracks the point from which each scope's history
 * is complete. A change is stored while its bucket, its namespace or the whole database is watched,
 * and for `CHANGE_RETENTION_MS` after that, so that a client can resume. The row of kind 7 lists
 * the watched scopes. Other changes stay in memory for a short time (recent-changes.ts) and are
 * stored if their scope becomes watched.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { Fifo } from "../../base/fifo.ts";
import { pushToMapList } from "../../base/maps.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { unpooledCopy } from "../../base/unpooled-copy.ts";
import type { PreparedCommitHandlers } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  ChangePacker,
  changesInRow,
  countChangesInRow,
  representativeChange,
  unpackChanges,
} from "./change-chunks.ts";
import type { PreparedChange } from "./change-chunks.ts";
import {
  namespaceOfScope,
  containsScope,
  scopesOverlap,
  encodeWatchedScope,
  enclosingScopes,
} from "./change-scope.ts";
import type { QualifiedBucketName, WatchedScope } from "./change-scope.ts";
import {
  appendPreparedChanges,
  estimateChangeBytes,
  decodeChange,
  encodeMarker,
  prepareChange,
  lastChangeStoredAt,
  nextChangeNumber,
  firstChangeNumberSince,
  bucketsOfStoredChange,
  isStoredMarker,
  storedChangeTime,
  trimChangeToWriteLimit,
} from "./changes.ts";
import type { ChangedBucket, StoredChange } from "./changes.ts";
import { LastChangeTimes, fallbackLastChangeTime } from "./change-times.ts";
import type { BucketHistory } from "./erased-changes.ts";
import { decodeUnwatchedWrites, encodeUnwatchedWrites } from "./prepared-changes.ts";
import { RecentChangeBuffer } from "./recent-changes.ts";
import type { UnwatchedWriteCollector } from "./recent-changes.ts";
import {
  decodeRecentChanges,
  encodeRecentChanges,
  mergeChangesByTime,
  withDerivedFields,
} from "./recent-changes-codec.ts";
import type { EncodedRecentChanges, RecentChange } from "./recent-changes-codec.ts";
import { changeNumberOfRowKey, sharedChangeLog, watchedScopesKey } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";
import { NamespaceHistories } from "./namespace-histories.ts";
import type { HistoryPlacement } from "./namespace-histories.ts";
import {
  CHANGE_RETENTION_MS,
  CONFIRM_MS,
  RETAINED_CHANGES_MAX,
  confirmedWatches,
  decodeWatched,
  encodeWatched,
  historyStartOf,
  isWatched,
  isWatchedInNamespace,
  readWatched,
  rowWithWatch,
  shorten,
} from "./watched-scopes.ts";
import type { ChangeHistoryStart, WatchedRow, WatchedScopes } from "./watched-scopes.ts";

const PRUNED_MAX = 10_000;
/** Encoding the change of a drop costs about as much as reading this many bytes of rows. */
const DROP_CHANGE_BYTES = 1024;
/** An upper bound of what storing a marker writes, apart from the name of its scope. */
const MARKER_BYTES = 128;
/** The reserved disk space that a watch may use, so that watching works on a full disk. */
const RESERVE_BYTES = 64 * 1024;

/**
 * The expiry time (`until`) that other shards store for a scope that shard 0 watches. After
 * receiving a shard's recent changes, shard 0 has CONFIRM_MS to confirm that it watches the scope.
 */
const FOLLOWED = Number.MAX_SAFE_INTEGER;

interface WatchOptions {
  readonly until?: number | undefined;
  readonly storesRecent?: boolean;
  /** The recent changes that the other shards have handed over. */
  readonly others?: readonly EncodedRecentChanges[];
  /** Receives the recent changes that a new history stores after its marker. */
  readonly onRecent?: (stored: readonly RecentChange[]) => void;
}

export class ChangeLog {
  /**
   * Returns whether the scope has documents on other shards, whose recent changes are not local.
   */
  isSharded: (scope: WatchedScope) => boolean = () => false;
  readonly histories = new NamespaceHistories();
  /**
   * Wakes the pruning and the feeds. It is called with a log whose changes have become durable, and
   * without one if logs have moved.
   */
  readonly onStored: (log?: ChangeLogRows) => void;
  readonly #mayStoreChunks: () => boolean;
  readonly #recent = new RecentChangeBuffer();
  #watched: WatchedScopes = new Map();
  /** The change times are loaded lazily, because a follower rebuilds often and never needs them. */
  #times: LastChangeTimes | undefined;
  #untracked = -1;
  /** The time of the newest change that is in a namespace's history, and not in the shared log. */
  #bypassedAt = -1;
  #pending = new PendingTimes();
  /** The changes that each callback of an interactive transaction's atCommit() belongs to. */
  readonly #packers = new WeakMap<object, ChangePacker>();

  /** `mayStoreChunks` returns false while a node of an earlier release would have to read them. */
  constructor(onStored: ChangeLog["onStored"], mayStoreChunks = (): boolean => true) {
    this.onStored = onStored;
    this.#mayStoreChunks = mayStoreChunks;
  }

  /**
   * Reloads the in-memory state from the tip (the newest state). `newestAt` is the time of the last
   * log record, and thus an upper bound for all changes.
   */
  rebuild(tip: ReadView, newestAt: number): void {
    this.#watched = readWatched(tip);
    this.histories.rebuild(tip);
    this.#bypassedAt = this.histories.isEmpty ? -1 : newestAt;
    this.#pending = new PendingTimes();
    this.#times = undefined;
    this.#untracked = fallbackLastChangeTime(tip, newestAt);
  }

  /** The time of the oldest change that is not durable yet. */
  get pendingSince(): number | undefined {
    return this.#pending.oldest;
  }

  /**
   * Returns whether changes of the bucket are stored. If they are not, an interactive transaction
   * must check again at commit, since a watch may start in between. A new watch is a conflict only
   * if `writes` has discarded its documents. The row of watched scopes is read regardless, so that
   * a prepared transaction locks it.
   */
  storesChangesOf(
    tx: Transaction,
    changedBucket: QualifiedBucketName,
    writes?: UnwatchedWriteCollector,
  ): boolean {
    if (isWatched(this.#watched, changedBucket)) return true;
    if (tx.assume === undefined) return false;
    tx.get(watchedScopesKey);
    tx.assume(watchedScopesKey, {
      // Each statement adds a condition, and nearly all of them hold for any row.
      isCheckedIfUnchanged: () => writes?.fits === false,
      holds: (row) =>
        writes?.fits !== false || !row || !isWatched(decodeWatched(row), changedBucket),
    });
    return false;
  }

  /** Starts storing the changes of the scope, or extends a watch. Its log must be on this shard. */
  watch(tx: Transaction, scope: WatchedScope, options: WatchOptions = {}): void {
    const { until = tx.now + CHANGE_RETENTION_MS } = options;
    const { rows: log } = this.histories.logOf(tx, scope);
    const kept = historyStartOf(this.#watchedIn(tx, log), scope) ?? this.#begin(tx, scope, options);
    this.#put(tx, rowWithWatch(tx, log, [scope, { ...kept, until }]), log);
    if (log !== sharedChangeLog) this.storeUntil(tx, scope, until);
  }

  /** Makes this shard store the changes of a scope whose history begins in another log. */
  storeUntil(tx: Transaction, scope: WatchedScope, until: number): void {
    const old = readWatched(tx).get(scope) ?? { since: 0, from: 0, until: 0 };
    const since = Math.max(old.since, until > tx.now + CONFIRM_MS ? 1 : 0);
    if (old.until >= until) return;
    const log = sharedChangeLog;
    this.#put(tx, rowWithWatch(tx, log, [scope, { ...old, since, until }]), log);
  }

  /** Extends a watch in a namespace's history, after shard 0 has confirmed it. */
  confirmWatch(tx: Transaction, scope: WatchedScope, until: number): void {
    const { rows: log } = this.histories.logOf(tx, scope);
    const kept = historyStartOf(this.#watchedIn(tx, log), scope) ?? readWatched(tx, log).get(scope);
    if (kept !== undefined) this.#put(tx, rowWithWatch(tx, log, [scope, { ...kept, until }]), log);
  }

  /** Leaves out a history's unconfirmed watches, whose changes other shards may not have stored. */
  #watchedIn(tx: Transaction, log: ChangeLogRows): WatchedScopes {
    return log === sharedChangeLog ? readWatched(tx) : confirmedWatches(tx, log, tx.now);
  }

  /** See NamespaceHistories.replace(). */
  placeHistories(tx: Transaction, placements: readonly HistoryPlacement[], shard: number): void {
    this.histories.replace(tx, placements, shard);
    if (placements.some(({ isShared }) => isShared)) this.#bypassedAt = tx.now;
    if (placements.length > 0) tx.onDurable(() => this.onStored());
  }

  /**
   * Makes a shard other than shard 0 store the changes of `scopes`, as well as of any scopes whose
   * handover is still unconfirmed.
   */
  follow(tx: Transaction, scopes: readonly WatchedScope[]): void {
    const before = [...readWatched(tx)];
    const watched = new Map(before.filter(([, { until }]) => until > tx.now && until < FOLLOWED));
    for (const scope of scopes) watched.set(scope, { since: 0, until: FOLLOWED, from: 0 });
    const isSame = before.every(([scope, { until }]) => watched.get(scope)?.until === until);
    if (!isSame || watched.size !== before.length) this.#save(tx, watched);
  }

  /**
   * Returns this shard's recent changes of a scope that another shard's log is about to watch.
   * Changes that are not yet durable are appended to the outbox instead, as are all later changes.
   */
  handOver(tx: Transaction, scope: WatchedScope, bytesMax: number): EncodedRecentChanges {
    this.#timesIn(tx);
    const recent = this.#recent;
    const since = this.pendingSince ?? Number.POSITIVE_INFINITY;
    const all = this.#readableByAllNodes(recent.from(scope, 0));
    const durable = all.filter(({ time }) => time < since);
    const lostAt = this.#hasGap(tx, scope) ? tx.now : this.#lostAt(scope);
    const part = encodeRecentChanges(durable, lostAt, bytesMax);
    const history = this.histories.of(scope);
    appendPreparedChanges(
      tx,
      all.filter(({ time }) => time >= since).map(preparedOf),
      history && this.histories.destinationOf(tx, history),
    );
    this.storeUntil(tx, scope, tx.now + CONFIRM_MS);
    const newestAt = recent.newestAt(scope);
    tx.onApplied(() => {
      recent.remove(scope);
      if (scope === "") recent.markAllLost(newestAt);
      else recent.markLost(changedIn(scope), newestAt);
    });
    return part;
  }

  /** Whether this shard has stored changes of the scope while their log was not watching it. */
  #hasGap(tx: Transaction, scope: WatchedScope): boolean {
    return [...readWatched(tx)].some(([each, { until }]) => {
      if (each === "" && this.histories.of(scope) !== undefined) return false;
      return (
        containsScope(each, scope) || (until <= tx.now + CONFIRM_MS && scopesOverlap(each, scope))
      );
    });
  }

  /** Returns the time of the newest change that a new watch of the scope cannot get. */
  #lostAt(scope: WatchedScope): number {
    return Math.max(this.#recent.lostAt(scope), scope === "" ? this.#bypassedAt : -1);
  }

  /** Prevents change feeds that overlap the scope from starting before the current time. */
  forgetPast(tx: Transaction, scope: WatchedScope): void {
    const { rows: log } = this.histories.logOf(tx, scope);
    const watched = new Map(readWatched(tx, log));
    shorten(watched, changedIn(scope), tx.now);
    this.#save(tx, watched, log);
  }

  /** Makes the feeds that include a bucket fail unless they start after these histories. */
  markErased(tx: Transaction, histories: Iterable<BucketHistory>, log: ChangeLogRows): void {
    const watched = new Map(readWatched(tx, log));
    for (const { namespace, bucket, lastNumber, lastAt } of histories) {
      const changed = encodeWatchedScope(namespace, bucket);
      shorten(watched, changed, lastAt);
      for (const scope of enclosingScopes(changed)) {
        const old = watched.get(scope);
        if (old) watched.set(scope, { ...old, since: Math.max(old.since, lastNumber + 1) });
      }
    }
    this.#save(tx, watched, log);
  }

  /** Returns the start of the scope's stored history, or undefined if it is not watched. */
  retainedHistory(scope: WatchedScope): ChangeHistoryStart | undefined {
    return historyStartOf(this.#watched, scope);
  }

  /** Like retainedHistory(), but the numbers and times also hold for a namespace's own history. */
  historyIn(
    view: ReadView,
    log: ChangeLogRows,
    scope: WatchedScope,
  ): ChangeHistoryStart | undefined {
    return historyStartOf(log === sharedChangeLog ? this.#watched : readWatched(view, log), scope);
  }

  get watchedScopes(): WatchedScope[] {
    return [...this.#watched.keys()];
  }

  /** Writes changes when the transaction commits, so that they are numbered in commit order. */
  add(tx: Transaction, changed: readonly StoredChange[]): void {
    if (changed.length === 0) return;
    const added = changed.map(trimChangeToWriteLimit);
    const bytes = added.reduce((sum, change) => sum + estimateChangeBytes(change), 0);
    // Encoding takes most of the time. It is done now, because a commit cannot pause for it.
    const prepared = added.map(prepareChange);
    if (tx.assume === undefined) return this.addPrepared(tx, prepared);
    // Join the previous statement's changes, unless something else was deferred since then.
    const last = tx.lastAtCommit && this.#packers.get(tx.lastAtCommit);
    const packer = last ?? new ChangePacker();
    const isFirst = last === undefined;
    const run = (own: Transaction): void => void (isFirst && this.addPrepared(own, packer.rows));
    tx.atCommit(run, bytes);
    this.#packers.set(run, packer);
    tx.onUndone(packer.add(prepared));
  }

  /**
   * Works like add() for encoded changes or chunks. `tx` must not be an interactive transaction.
   * `log` is given for changes that another shard has sent to that log.
   */
  addPrepared(tx: Transaction, prepared: readonly PreparedChange[], log?: ChangeLogRows): void {
    if (prepared.length === 0) return;
    const rows = this.#mayStoreChunks() ? prepared : unpackChanges(prepared);
    if (tx.atFinish !== undefined) return postpone(tx, "change", rows);
    if (log !== undefined || this.histories.isEmpty) this.#append(tx, rows, log);
    else this.#distribute(tx, rows);
    this.#pending.add(tx);
  }

  #append(tx: Transaction, rows: readonly PreparedChange[], log = sharedChangeLog): void {
    appendPreparedChanges(tx, rows, log);
    tx.onDurable(() => this.onStored(log));
  }

  /** Appends each change to its namespace's history, to the shared log, or to both. */
  #distribute(tx: Transaction, rows: readonly PreparedChange[]): void {
    const byHistory = new Map<HistoryPlacement | undefined, PreparedChange[]>();
    const add = (prepared: PreparedChange): void => {
      const change = representativeChange(prepared.row);
      if (change === undefined) return unpackChanges([prepared]).forEach(add);
      const targets = new Set<HistoryPlacement | undefined>();
      for (const name of bucketsOfStoredChange(change)) {
        const history = this.histories.of(name.namespace);
        if (history === undefined || this.#watched.has("")) targets.add(undefined);
        if (history === undefined) continue;
        if (isStoredMarker(change) || isWatchedInNamespace(this.#watched, name))
          targets.add(history);
        else this.#recordUnwatchedRow(tx, prepared.row, name);
      }
      if (!targets.has(undefined)) this.#bypassedAt = tx.now;
      for (const target of targets) pushToMapList(byHistory, target, prepared);
    };
    rows.forEach(add);
    for (const [history, own] of byHistory)
      this.#append(tx, own, history && this.histories.destinationOf(tx, history));
  }

  /** Keeps a change that only the shared log stores, for a later watch in its namespace's history. */
  #recordUnwatchedRow(
    tx: Transaction,
    row: Buffer,
    { namespace, bucket }: QualifiedBucketName,
  ): void {
    if (countChangesInRow(row) === 1)
      return this.#recordUnwatched(tx, decodeChange(0, unpooledCopy(row)));
    // A commit cannot pause to decode chunks.
    const changed = encodeWatchedScope(namespace, bucket);
    this.#timesIn(tx).note(tx, changed);
    this.#recent.markLost(changed, tx.now);
  }

  /** Records document writes to a bucket for which storesChangesOf() returned false. */
  addUnwatched(
    tx: Transaction,
    changedBucket: ChangedBucket,
    writes: UnwatchedWriteCollector,
  ): void {
    if (writes.count === 0) return;
    tx.atCommit((own) => {
      if (own.atFinish)
        return own.atFinish("unwatched writes", encodeUnwatchedWrites(changedBucket, writes));
      const { now } = own;
      this.#timesIn(own).note(
        own,
        encodeWatchedScope(changedBucket.namespace, changedBucket.bucket),
      );
      this.#pending.add(own);
      own.onApplied(() => this.#recent.addWrites(changedBucket, writes, now));
    }, 0);
  }

  /**
   * Records a change without documents, such as a drop, whether or not its scope is watched. Its size
   * is computed before the commit, because that encodes the bucket's definition.
   */
  note(tx: Transaction, change: StoredChange, bytes = estimateChangeBytes(change)): void {
    const isKept = bucketsOfChange(change).some((changedBucket) =>
      this.storesChangesOf(tx, changedBucket),
    );
    if (isKept) this.add(tx, [change]);
    else if (tx.assume !== undefined) return tx.atCommit((own) => this.note(own, change, bytes), 0);
    if (!isKept || !affectsOneBucket(change)) this.#recordUnwatched(tx, change, bytes);
  }

  /**
   * Marks the end of the watched scopes in a namespace that leaves its path, and in its descendants.
   * Unlike a notification, a marker also reaches the feeds that are resumed later.
   */
  markVacated(tx: Transaction, path: string, idOf?: (path: string) => number | undefined): void {
    const markers: StoredChange[] = [];
    for (const scope of readWatched(tx).keys()) {
      const namespace = namespaceOfScope(scope);
      if (namespace !== path && !namespace.startsWith(`${path}.`)) continue;
      const bucket = scope.slice(namespace.length + 1);
      markers.push({ kind: "watch", namespace, namespaceId: idOf?.(namespace), bucket });
      // A watch must not prevent a removal on a full disk.
      tx.useReserve(MARKER_BYTES + Buffer.byteLength(scope));
    }
    this.add(tx, markers);
  }

  /**
   * Works like note() for the drops of all buckets of a namespace, and then for `change`. The drops
   * of unwatched buckets are left out: `change` marks the recent changes of the whole namespace as
   * lost, so no later watch could receive them.
   */
  *noteDatabaseDrop(
    tx: Transaction,
    change: StoredChange,
    drops: readonly StoredChange[],
  ): Steps<void> {
    const unwatched: StoredChange[] = [];
    yield* forEachInSteps(drops, (drop) => {
      if (isWatched(this.#watched, drop)) this.add(tx, [drop]);
      else unwatched.push(drop);
      return DROP_CHANGE_BYTES;
    });
    const [first] = unwatched;
    if (first !== undefined && tx.assume !== undefined) {
      // This call locks the watched scopes of a prepared transaction. Other watches may start before the commit.
      this.storesChangesOf(tx, first);
      tx.atCommit((own) => {
        if (!isWatched(this.#watched, change)) return;
        this.add(
          own,
          unwatched.filter((drop) => isWatched(this.#watched, drop)),
        );
      }, 0);
    }
    this.note(tx, change);
  }

  /**
   * The handlers that record a prepared transaction's changes when it finishes. Only then do the
   * changes get their numbers and times.
   */
  readonly finishers: PreparedCommitHandlers = {
    // The whole operation may use the disk reserve.
    change: (tx, rows) =>
      this.addPrepared(
        tx,
        rows.map((row) => ({ row, mayUseReserve: false })),
      ),
    "unwatched change": (tx, rows) => {
      for (const row of rows) this.#recordUnwatched(tx, decodeChange(0, row));
    },
    "unwatched writes": (tx, args) => {
      for (const bytes of args) this.addUnwatched(tx, ...decodeUnwatchedWrites(bytes));
    },
  };

  #recordUnwatched(
    tx: Transaction,
    change: StoredChange,
    bytes = estimateChangeBytes(change),
  ): void {
    tx.atCommit((own) => {
      if (own.atFinish !== undefined)
        return postpone(own, "unwatched change", [prepareChange(change)]);
      const { now } = own;
      this.#pending.add(own);
      for (const { namespace, bucket } of bucketsOfChange(change)) {
        const changed = encodeWatchedScope(namespace, bucket);
        this.#timesIn(own).note(own, changed);
        own.onApplied(() => {
          if (affectsOneBucket(change)) this.#recent.addOther(change, now, bytes);
          // Mark a change that affects several buckets as lost. If it were later stored for one of
          // them, it would precede the recent changes of the others.
          else this.#recent.markLost(changed, now);
        });
      }
    }, 0);
  }

  /** Whether prune() may have something to do. */
  get hasWatchedScopes(): boolean {
    return this.#watched.size > 0;
  }

  /**
   * Deletes a batch of changes that have expired or are numbered below `readBefore`. Returns true
   * if more may remain.
   */
  prune(tx: Transaction, readBefore = 0, log = sharedChangeLog): boolean {
    const { now } = tx;
    const watched = new Map(readWatched(tx, log));
    const expired = [...watched].filter(([, { until }]) => until < now).map(([scope]) => scope);
    for (const scope of expired) watched.delete(scope);
    for (const scope of expired) this.#expire(tx, scope);
    if (log === sharedChangeLog) this.#dropUnwatchedHistories(tx, watched);
    const next = nextChangeNumber(tx, log);
    const prunedAt = new Map<WatchedScope, number>();
    let end: number | undefined;
    let count = 0;
    for (const [row, value] of tx.range(log.start, log.end, {
      limit: PRUNED_MAX,
    })) {
      const number = changeNumberOfRowKey(row);
      const bytes = asBuffer(value);
      const isKept = watched.size > 0 && number + RETAINED_CHANGES_MAX >= next;
      if (number >= readBefore && isKept && storedChangeTime(bytes) + CHANGE_RETENTION_MS > now)
        break;
      const changes = changesInRow(bytes);
      const lost = changes.filter((change) => !isStoredMarker(change));
      for (const { namespace, bucket } of lost.flatMap(bucketsOfStoredChange)) {
        prunedAt.set(encodeWatchedScope(namespace, bucket), storedChangeTime(bytes));
      }
      end = number + 1;
      count += changes.length;
      if (count >= PRUNED_MAX) break;
    }
    for (const [changed, time] of prunedAt) shorten(watched, changed, time);
    if (expired.length > 0 || end !== undefined) this.#save(tx, watched, log);
    if (end === undefined) return false;
    tx.deleteRange(log.start, log.keyOf(end));
    tx.useReserve();
    return count >= PRUNED_MAX;
  }

  #dropUnwatchedHistories(tx: Transaction, watched: WatchedScopes): void {
    if (this.histories.isEmpty) return;
    const namespaces = new Set(Array.from(watched.keys(), namespaceOfScope));
    const kept = this.histories.all.filter(
      (it) => it.to !== undefined || namespaces.has(it.namespace),
    );
    this.histories.replace(tx, kept, 0);
  }

  /** Returns when prune() next has something to do, unless more changes are stored before. */
  nextPruneAt(view: ReadView, log = sharedChangeLog): number {
    const [oldest] = view.range(log.start, log.end, { limit: 1 });
    let at = oldest ? storedChangeTime(asBuffer(oldest[1])) + CHANGE_RETENTION_MS : Infinity;
    for (const { until } of readWatched(view, log).values()) at = Math.min(at, until + 1);
    return at;
  }

  /** Starts the history of a newly watched scope by storing its in-memory changes. */
  #begin(tx: Transaction, scope: WatchedScope, options: WatchOptions): ChangeHistoryStart {
    const { storesRecent = true, others } = options;
    this.#timesIn(tx);
    const recent = this.#recent;
    const { rows: log } = this.histories.logOf(tx, scope);
    // A bucket has no parts.
    const candidates = scope.includes("\0") ? [] : [...this.#watchedIn(tx, log)];
    const parts = candidates.filter(([part]) => containsScope(scope, part));
    const handed = decodeRecentChanges(others ?? []);
    const newestUntil = (time: number): number => {
      const last = handed.findLast((change) => change.time <= time);
      return Math.max(recent.newestAt(scope, time), last?.time ?? -1);
    };
    const newestAt = newestUntil(Number.POSITIVE_INFINITY);
    // If part of the scope already has stored changes, leave out the in-memory changes up to the
    // last stored one, because appending them would break the order.
    const tooOldAt = parts.length === 0 ? -1 : newestUntil(lastChangeStoredAt(tx, log));
    let from = Math.max(this.#lostAt(scope), storesRecent ? tooOldAt : newestAt) + 1;
    if (others === undefined && this.isSharded(scope)) from = tx.now + 1;
    if (log !== sharedChangeLog && this.#hasGap(tx, scope)) from = tx.now + 1;
    for (const { lostAt } of others ?? []) from = Math.max(from, lostAt + 1);
    for (const [, part] of parts) from = Math.max(from, part.from);
    // Resume tokens issued so far become invalid unless they are newer than all lost changes.
    const since = Math.min(firstChangeNumberSince(tx, from, log), nextChangeNumber(tx, log)) + 1;
    const all = mergeChangesByTime(
      recent.from(scope, from),
      handed.filter((each) => each.time >= from),
    );
    const rows = [{ row: encodeMarker(0) }, ...this.#readableByAllNodes(all)];
    this.#append(tx, rows.map(preparedOf), log);
    options.onRecent?.(all);
    tx.onApplied(() => {
      recent.remove(scope);
      // Record a gap in the recent changes of the parent scope. A change stream that starts there
      // later could not add the removed changes to its history in order.
      const wider = enclosingScopes(scope)[1];
      if (wider !== undefined) recent.markLost(wider, newestAt);
    });
    return { since, from };
  }

  /** The releases that cannot read chunks do not derive the description of an update either. */
  #readableByAllNodes(changes: readonly RecentChange[]): readonly RecentChange[] {
    return this.#mayStoreChunks() ? changes : changes.map(withDerivedFields);
  }

  /**
   * Marks the scope's history as lost, since pruning is no longer tracked once its watch expires.
   */
  #expire(tx: Transaction, scope: WatchedScope): void {
    const { now } = tx;
    const changed = changedIn(scope);
    this.#timesIn(tx).note(tx, changed);
    tx.onApplied(() => {
      if (scope === "") this.#recent.markAllLost(now);
      else this.#recent.markLost(changed, now);
    });
  }

  /**
   * Returns the change times. The first call loads them and resets the in-memory changes, treating
   * all earlier changes as lost.
   */
  #timesIn(view: ReadView): LastChangeTimes {
    if (this.#times !== undefined) return this.#times;
    const times = new LastChangeTimes(view, this.#untracked);
    this.#recent.reset(times.defaultTime);
    for (const [changed, time] of times.byScope) this.#recent.markLost(changed, time);
    return (this.#times = times);
  }

  #save(tx: Transaction, watched: WatchedScopes, log = sharedChangeLog): void {
    this.#put(tx, { bytes: encodeWatched(watched), watched }, log);
  }

  #put(tx: Transaction, { bytes, watched }: WatchedRow, log: ChangeLogRows): void {
    tx.put(log.watchedKey, bytes);
    tx.useReserve(RESERVE_BYTES);
    if (log === sharedChangeLog) tx.onApplied(() => (this.#watched = watched));
  }
}

/** A queue of the times of operations that are applied but not yet durable, in commit order. */
class PendingTimes {
  readonly #times = new Fifo<number>();
  readonly #remove = (): void => void this.#times.shift();

  get oldest(): number | undefined {
    return this.#times.peek();
  }

  add(tx: Transaction): void {
    const { now } = tx;
    tx.onApplied(() => this.#times.push(now));
    tx.onDurable(this.#remove);
  }
}

/** Returns the scope under which to record a change that affects everything in `scope`. */
function changedIn(scope: WatchedScope): WatchedScope {
  return scope === "" || scope.includes("\0") ? scope : encodeWatchedScope(scope, "");
}

/** Returns the size of the changes among the calls that a prepared transaction has postponed. */
export function historyBytesOfCalls(calls: readonly (readonly [string, Uint8Array])[]): number {
  return calls.reduce((sum, [kind, row]) => sum + (kind === "change" ? row.length : 0), 0);
}

function preparedOf({ row }: Pick<RecentChange, "row">): PreparedChange {
  return { row, mayUseReserve: false };
}

function postpone(tx: Transaction, kind: string, changed: readonly PreparedChange[]): void {
  for (const { row } of changed) tx.atFinish?.(kind, row);
}

function bucketsOfChange(change: StoredChange): readonly QualifiedBucketName[] {
  return change.to === undefined ? [change] : [change, change.to];
}

function affectsOneBucket(change: StoredChange): boolean {
  return change.to === undefined && change.bucket !== "";
}
