/**
 * Looks up, creates, moves and removes the namespaces of an open database.
 *
 * Code that caches a namespace id must check `version` before using it. `version` changes whenever
 * a path may resolve to a different namespace than before.
 */
import { must } from "../../base/assert.ts";
import { encodeKeyU32, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { keyCountPrefix, keyCountPrefixEnd, Keyspace } from "../../models/keys/rows.ts";
import {
  NUMBERED_DATABASE_IDS_START,
  namespacePathFromId,
} from "../../models/namespaces/databases.ts";
import {
  namespaceReplacedError,
  noSuchNamespaceError,
} from "../../models/namespaces/namespace-error.ts";
import {
  createNamespace,
  fitsAfterMove,
  requireNamespaceId,
  listNamespacesInSteps,
  liveNamespacePaths,
  moveNamespace,
  namespaceExistsInView,
  descendantNamespacePaths,
  purgeNamespace,
  removeNamespace,
  rowsAlongPath,
} from "../../models/namespaces/namespaces.ts";
import type { NamespaceMove, NamespaceRowRanges } from "../../models/namespaces/namespaces.ts";
import {
  forEachNamespace,
  namespaceIdTable,
  namespacePathOf,
} from "../../models/namespaces/paths-by-id.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import { runInSlices, runSlice } from "../../ports/run-slice.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { RowIdIndex } from "../../shard/row-id-index.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { ResumableView } from "../../store/resumable-view.ts";
import type { CallGate } from "../common/call-gate.ts";
import { NamespaceWaits } from "../common/namespace-waits.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { executeReadInSlices } from "./execute-read.ts";
import type { CacheSettings, CacheStatus, NamespacesApi } from "./namespaces-api.ts";
import { NamespaceAdditions, TreeCheck } from "./tree-check.ts";
import type { TreeGuard } from "./tree-check.ts";
import type { ZMapWatch } from "./zmap-watch-registry.ts";

/** The number of namespaces deleted per purge step. Each has 16 numbered databases to clear. */
const PURGE_STEP = 20;
/** The number of topics deleted per purge step, in all its namespaces together. */
const PURGE_STEP_TOPICS = 50;
/** The maximum number of cached path lookups. */
const KNOWN_MAX = 10_000;

const models: readonly NamespaceRowRanges[] = [
  keyRanges,
  (namespaceId) => [new ZMapKeyspace(namespaceId)],
];

const unrestricted: TreeGuard = { check: () => {}, permissions: () => undefined };

/** A move, or without `to` a removal. */
export interface TreeChange {
  readonly from: string;
  readonly to?: string | undefined;
  readonly guard: TreeGuard;
  readonly mayPause: boolean;
  /** The client's open transaction, which the change is not part of. */
  readonly transaction?: InteractiveTransaction | undefined;
}

type Operation = (tx: Transaction) => void;

/** What the running step of a purge may still delete. */
export interface PurgeBudget {
  topics: number;
}

/** Returns false if it must be called again in another step. */
type PurgeNamespace = (tx: Transaction, namespaceId: number, budget: PurgeBudget) => boolean;

export interface NamespacesServiceOptions {
  readonly clock: SchedulerClock;
  readonly onPurge?: PurgeNamespace;
  /** Called in the operation that moves or removes the namespace at `path`. */
  readonly onVacate?: (tx: Transaction, path: string) => void;
  /** Called after a namespace has been moved or removed. */
  readonly onMoved?: () => void;
  /**
   * Called as soon as paths may resolve differently in the newest state, before that is durable.
   * The shard may be in the middle of an operation's hooks or of a rollback.
   */
  readonly onPathsChanged?: () => void;
}

/** See engine/limits/key-caches.ts. */
export interface NamespaceCaches {
  set(tx: Transaction, namespaceId: number, changes: Partial<CacheSettings>): void;
  statusOf(namespaceId: number): CacheStatus;
}

export class NamespacesService {
  /** It is set later, because the caches depend on this service. */
  caches: NamespaceCaches | undefined;
  /** The library's interface, in which each call is a separate transaction. */
  readonly api: NamespacesApi = this.apiFor();
  readonly waits: NamespaceWaits;
  readonly #shard: Shard;
  readonly #clock: SchedulerClock;
  /** The moves that #prepareMove() has begun to check, as long as their subtrees are unchanged. */
  readonly #checkedMoves = new Set<NamespaceMove>();
  readonly #additions = new NamespaceAdditions();
  /** Caches the namespace at each path, as of the shard's newest state. */
  readonly #known = new Map<string, SessionNamespace>();
  /** Caches the path of each id, as of the shard's newest state. */
  readonly #paths = new Map<number, string>();
  readonly #index: RowIdIndex;
  /** The keys that the running transaction has given to namespaces, which `#index` lacks. */
  readonly #unapplied = new Map<number, Set<Key>>();
  /** Removes the data of a purged namespace that plain range deletions do not cover. */
  readonly #onPurge: PurgeNamespace;
  readonly #onVacate: NamespacesServiceOptions["onVacate"];
  readonly #onMoved: () => void;
  readonly #onPathsChanged: () => void;
  #version = 1;
  #assumed: ReadonlyMap<number, string> | undefined;
  /** The running transaction, if it has changed the namespace tree. */
  #changing: Transaction | undefined;

  constructor(shard: Shard, options: NamespacesServiceOptions) {
    const { clock, onPurge = () => true, onVacate, onMoved = () => {}, onPathsChanged } = options;
    this.#clock = clock;
    this.#shard = shard;
    this.#onVacate = onVacate;
    this.#onMoved = onMoved;
    this.waits = new NamespaceWaits(clock);
    this.#onPathsChanged = () => {
      onPathsChanged?.();
      this.waits.endDisplaced(() => shard.tipDurable());
    };
    this.#onPurge = onPurge;
    this.#index = shard.idIndexes.of(namespaceIdTable);
    shard.attach({ rebuild: () => this.#replaced() });
  }

  /**
   * Like `api`, for a restricted user. The guard runs inside each transaction, so it sees the current
   * tree. A move or removal pauses only if it can hold `gate`.
   */
  apiFor(guard = unrestricted, gate?: CallGate): NamespacesApi {
    const checkIn = (view: ReadView): void =>
      guard.check((path) => descendantNamespacePaths(view, path));
    const change = (from: string, to?: string): Promise<void> => {
      const operation = this.prepareChange({ from, to, guard, mayPause: gate !== undefined });
      if (typeof operation === "function") return this.#shard.execute(operation);
      return must(gate).after(operation, (prepared) => this.#shard.execute(prepared));
    };
    const execute = <T>(operation: (tx: Transaction) => T): Promise<T> => {
      return this.#shard.execute((tx) => {
        checkIn(tx);
        return operation(tx);
      });
    };
    return {
      create: (path) => execute((tx) => this.create(tx, path)),
      exists: (path) => execute((tx) => namespaceExistsInView(tx, path)),
      list: (path) => {
        return executeReadInSlices({ shard: this.#shard, clock: this.#clock }, (view) => {
          checkIn(view);
          return listNamespacesInSteps(view, path);
        });
      },
      move: change,
      remove: (path) => change(path),
      purge: (path) => this.purge(path, guard),
      setCache: (path, { ...settings }) => {
        return execute((tx) => must(this.caches).set(tx, this.find(tx, path).id, settings));
      },
      getCache: (path) => execute((tx) => must(this.caches).statusOf(this.find(tx, path).id)),
    };
  }

  /** A counter that increases whenever a path may resolve differently. */
  get version(): number {
    return this.#version;
  }

  /**
   * Returns the namespace at a path. Throws NOT_FOUND, or INVALID_ARGUMENT for a malformed path.
   */
  find(view: ReadView, path: string): SessionNamespace {
    if (path === globalNamespace.name) return globalNamespace;
    if (view !== this.#shard.tip) return { id: requireNamespaceId(view, path), name: path };
    const known = this.#known.get(path);
    if (known !== undefined) return known;
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    const found = { id: requireNamespaceId(view, path), name: path };
    this.#known.set(path, found);
    return found;
  }

  /** Returns the namespace at a path in the newest state, or undefined if there is none. */
  findNewest(path: string): SessionNamespace | undefined {
    return tryOrUndefined(() => this.find(this.#shard.tip, path));
  }

  /** Returns the path of the namespace with this id, or undefined if it was removed. */
  pathOf(id: number): string | undefined {
    return namespacePathFromId(id, (base) => this.#pathOfBase(base));
  }

  /** Works like pathOf() in a transaction for which isChangedIn() is true. */
  pathIn(view: ReadView, id: number): string | undefined {
    return namespacePathFromId(id, (base) => namespacePathOf(view, base, this.#keysOf));
  }

  /** Calls `visit` in slices for the namespaces that are live now, parents before their children. */
  async forEach(visit: (id: number, path: string) => void): Promise<void> {
    const snapshot = this.#shard.tipSnapshot();
    try {
      await runInSlices(forEachNamespace(snapshot, visit), this.#clock);
    } finally {
      snapshot.release();
    }
  }

  /**
   * Yields all live namespaces, then the numbered databases in which this shard has stored keys.
   */
  *names(): Iterable<string> {
    const { tip } = this.#shard;
    yield* liveNamespacePaths(tip);
    for (const [row] of tip.range(
      keyCountPrefix + encodeKeyU32(NUMBERED_DATABASE_IDS_START),
      keyCountPrefixEnd,
    )) {
      const path = this.pathOf(readKeyU32(row, keyCountPrefix.length));
      if (path !== undefined) yield path;
    }
  }

  #pathOfBase(id: number): string | undefined {
    if (id === globalNamespace.id) return globalNamespace.name;
    const known = this.#assumed?.get(id) ?? this.#paths.get(id);
    if (known !== undefined) return known;
    if (this.#paths.size >= KNOWN_MAX) this.#paths.clear();
    const path = namespacePathOf(this.#shard.tip, id, this.#keysOf);
    if (path !== undefined) this.#paths.set(id, path);
    return path;
  }

  readonly #keysOf = (id: number): readonly Key[] => {
    const indexed = this.#index.keyOf(id);
    return [...(indexed === undefined ? [] : [indexed]), ...(this.#unapplied.get(id) ?? [])];
  };

  /** Lets pathIn() find the namespaces that the transaction has just created or moved. */
  #notePath(tx: Transaction, path: string): void {
    for (const [id, key] of rowsAlongPath(tx, path)) {
      const keys = getOrCreate(this.#unapplied, id, () => new Set<Key>());
      if (keys.has(key)) continue;
      keys.add(key);
      const forget = (): void => {
        if (keys.delete(key) && keys.size === 0) this.#unapplied.delete(id);
      };
      tx.onApplied(forget);
      tx.onUndone(forget);
    }
  }

  /** Throws NOT_FOUND if the namespace is no longer at its path. */
  check(view: ReadView, { id, name }: SessionNamespace): void {
    if (requireNamespaceId(view, name) !== id) throw namespaceReplacedError(name);
  }

  /** Makes a watch that has just begun reject if the namespace at `path` is moved or removed. */
  bindWatch(path: string, watch: ZMapWatch): ZMapWatch {
    const namespaceId = (): number => this.find(this.#shard.tip, path).id;
    const id = namespaceId();
    let remove: () => void;
    const cancel = (): void => {
      remove();
      watch.cancel();
    };
    const ended = new Promise<void>((resolve, reject) => {
      remove = this.waits.add({ path, namespaceId }, reject);
      watch.changed.then(resolve, reject);
    });
    const changed = ended.finally(cancel).then(() => {
      // A purge may delete the key before the waits are checked.
      if (namespaceId() !== id) throw noSuchNamespaceError(path);
    });
    return { changed, cancel };
  }

  /** Returns the namespace under its current name, or undefined if it was removed. */
  current(namespace: SessionNamespace): SessionNamespace | undefined {
    const { id } = namespace;
    try {
      if (this.find(this.#shard.tip, namespace.name).id === id) return namespace;
    } catch {
      // The namespace may have been moved, so look it up by id.
    }
    const name = this.pathOf(id);
    return name === undefined ? undefined : { id, name };
  }

  create(tx: Transaction, path: string): void {
    createNamespace(tx, path);
    this.#notePath(tx, path);
    for (const move of this.#checkedMoves)
      if (path.startsWith(`${move.from}.`)) this.#checkedMoves.delete(move);
    tx.onApplied(() => this.#additions.add({ path, isTree: false }));
    this.#markChanging(tx);
  }

  /**
   * Returns the operation that checks the permissions and makes the change. If that would take long,
   * returns a promise, and first checks the tree in slices.
   */
  prepareChange({
    from,
    to,
    guard,
    mayPause,
    transaction,
  }: TreeChange): Operation | Promise<Operation> {
    const check = this.#checkOf(from, guard, transaction);
    const checked = (operation: Operation): Operation => {
      return (tx) => {
        check.finish(tx);
        operation(tx);
      };
    };
    const prepare = (): Operation | Promise<Operation> => {
      if (to === undefined) return checked((tx) => this.remove(tx, from));
      const prepared = mayPause ? this.#prepareMove({ from, to }, transaction) : undefined;
      return prepared?.then(checked) ?? checked((tx) => this.#move(tx, { from, to }));
    };
    return (mayPause ? check.prepare() : undefined)?.then(prepare) ?? prepare();
  }

  /** Lists the children in the newest state, for a client that has an open transaction. */
  listApart(
    path: string | undefined,
    transaction?: InteractiveTransaction,
  ): Promise<readonly string[]> {
    const deps = { shard: this.#shard, clock: this.#clock, transaction };
    return executeReadInSlices(deps, (view) => listNamespacesInSteps(view, path));
  }

  /** Checks the permissions on a tree like prepareChange(), but changes nothing. */
  async checkTree(
    path: string,
    guard: TreeGuard,
    transaction?: InteractiveTransaction,
  ): Promise<void> {
    const check = this.#checkOf(path, guard, transaction);
    await check.prepare();
    check.finish(this.#shard.tip);
  }

  #checkOf(path: string, guard: TreeGuard, transaction?: InteractiveTransaction): TreeCheck {
    const deps = {
      shard: this.#shard,
      clock: this.#clock,
      transaction,
      additions: this.#additions,
    };
    return new TreeCheck(deps, path, guard);
  }

  #move(tx: Transaction, move: NamespaceMove): void {
    moveNamespace(tx, move);
    this.#onVacate?.(tx, move.from);
    this.#notePath(tx, move.to);
    tx.onApplied(() => this.#additions.add({ path: move.to, isTree: true }));
    this.#changes(tx);
  }

  /**
   * Returns undefined if #move() takes less than a time slice. Otherwise checks the depth of the
   * subtree in slices, and resolves with an operation that repeats the check only if it has changed.
   */
  #prepareMove(
    move: NamespaceMove,
    transaction?: InteractiveTransaction,
  ): Promise<Operation> | undefined {
    if (!this.#isLongMove(move)) return undefined;
    const deps = { shard: this.#shard, clock: this.#clock, transaction };
    const checked = executeReadInSlices(deps, (view) => {
      this.#checkedMoves.add(move);
      return fitsAfterMove(view, move);
    });
    return checked.then((fits) => (tx) => {
      this.#move(tx, this.#checkedMoves.delete(move) ? { ...move, fits } : move);
    });
  }

  /** An invalid move is not long: #move() reports its error. */
  #isLongMove(move: NamespaceMove): boolean {
    const view = new ResumableView(this.#shard.tip);
    const step = tryOrUndefined(() => runSlice(fitsAfterMove(view, move), this.#clock));
    view.pause();
    return step?.done === false;
  }

  remove(tx: Transaction, path: string): void {
    removeNamespace(tx, path);
    this.#onVacate?.(tx, path);
    this.#changes(tx);
  }

  /** Deletes a removed namespace with its data and descendants. Resolves when that is durable. */
  async purge(path: string, guard = unrestricted): Promise<void> {
    const check = this.#checkOf(path, guard);
    let isGone = false;
    while (!isGone) {
      const checking = check.prepare();
      if (checking !== undefined) await checking;
      isGone = await this.#shard.execute((tx) => {
        check.finish(tx);
        this.#changes(tx);
        const budget = { topics: PURGE_STEP_TOPICS };
        const onPurge = (_: Transaction, id: number): boolean => this.#onPurge(tx, id, budget);
        return purgeNamespace(tx, path, { models, limit: PURGE_STEP, onPurge });
      });
    }
  }

  /** Returns true if this transaction has uncommitted changes to the namespace tree. */
  isChangedIn(tx: ReadView): boolean {
    return this.#changing === tx;
  }

  /**
   * Runs `work` as if the namespace ids in `paths` already had those paths. Cross-shard
   * transactions need this; see expected-namespace.ts.
   */
  assuming<T>(paths: ReadonlyMap<number, string>, work: () => T): T {
    if (paths.size === 0) return work();
    this.#assumed = paths;
    this.touch();
    try {
      return work();
    } finally {
      this.#assumed = undefined;
      this.touch();
    }
  }

  /** Invalidates everything that callers have derived from the namespace tree. */
  touch(): void {
    this.#version++;
  }

  /** Drops all caches after replicated rows have moved or removed namespaces. */
  reload(): void {
    this.#replaced();
    this.#onMoved();
  }

  /** Invalidates the caches now, for the rest of the transaction, and again when it is applied. */
  #changes(tx: Transaction): void {
    this.#changed();
    tx.onApplied(() => {
      this.#changed();
      this.#onPathsChanged();
    });
    tx.onDurable(this.#onMoved);
    this.#markChanging(tx);
  }

  #markChanging(tx: Transaction): void {
    const before = this.#changing;
    this.#changing = tx;
    tx.onApplied(() => void (this.#changing = undefined));
    tx.onUndone(() => void (this.#changing = before));
  }

  #replaced(): void {
    this.#additions.reset();
    this.#changed();
    this.#onPathsChanged();
  }

  #changed(): void {
    this.#version++;
    this.#known.clear();
    this.#checkedMoves.clear();
    this.#paths.clear();
  }
}

/**
 * Returns the row ranges of a namespace's keys. Expiry rows are omitted; they are removed when due.
 */
function keyRanges(namespaceId: number): ReturnType<NamespaceRowRanges> {
  const { ranges, countKey } = new Keyspace(namespaceId);
  return [...ranges, { start: countKey, end: `${countKey}\0` }];
}
