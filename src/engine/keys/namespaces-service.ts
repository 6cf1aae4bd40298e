/**
 * Namespaces of an open database: looking them up, and what changes the tree of them.
 *
 * Code that keeps the id of a namespace must compare `version` before using it: `version` changes
 * whenever a path may refer to another namespace than before.
 */
import { keyU32, readKeyU32 } from "../../base/key.ts";
import { countPrefix, countPrefixEnd, Keyspace } from "../../models/keys/rows.ts";
import { DATABASE_IDS_START, pathOfId } from "../../models/namespaces/databases.ts";
import { noSuchNamespace } from "../../models/namespaces/namespace-error.ts";
import {
  createNamespace,
  findNamespace,
  listNamespaces,
  livePaths,
  moveNamespace,
  namespaceExistsIn,
  namespacePaths,
  namespacesBelow,
  purgeNamespace,
  removeNamespace,
} from "../../models/namespaces/namespaces.ts";
import type { PurgeOptions, RangesOf } from "../../models/namespaces/namespaces.ts";
import { ZSpace } from "../../models/zmap/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { NamesBelow } from "../auth/namespace-access.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { NamespacesApi } from "./namespaces-api.ts";

/** Namespaces that one step of a purge deletes: each has 16 databases to search for rows. */
const PURGE_STEP = 100;
/** Paths whose namespace is remembered. */
const KNOWN_MAX = 10_000;

const models: readonly RangesOf[] = [keyRanges, (namespaceId) => [new ZSpace(namespaceId)]];

export class NamespacesService {
  /** For users of the library: each call is an operation of its own. */
  readonly api: NamespacesApi = this.apiFor(() => {});
  readonly #shard: Shard;
  /** Namespaces of the tip, by path. */
  readonly #known = new Map<string, SessionNamespace>();
  /** Paths by id, once one was requested. */
  #paths: ReadonlyMap<number, string> | undefined;
  /** Removes what is not ranges of rows alone. */
  readonly #onPurge: PurgeOptions["onPurge"];
  readonly #onMoved: () => void;
  #version = 1;
  #assumed: ReadonlyMap<number, string> | undefined;
  /** The operation that runs now, if it has changed the tree. */
  #changing: Transaction | undefined;

  /** `onMoved`: paths mean other keys now, or none. */
  constructor(
    shard: Shard,
    onPurge: PurgeOptions["onPurge"] = () => {},
    onMoved: () => void = () => {},
  ) {
    this.#shard = shard;
    this.#onMoved = onMoved;
    this.#onPurge = onPurge;
    shard.attach({ rebuild: () => this.#changed() });
  }

  /**
   * The same for a user with limited rights: `check` throws for what is not allowed, given the tree
   * as it is when the operation runs.
   */
  apiFor(check: (namesBelow: NamesBelow) => void): NamespacesApi {
    const checkIn = (tx: Transaction): void => check((path) => namespacesBelow(tx, path));
    const execute = <T>(operation: (tx: Transaction) => T): Promise<T> => {
      return this.#shard.execute((tx) => {
        checkIn(tx);
        return operation(tx);
      });
    };
    return {
      create: (path) => execute((tx) => this.create(tx, path)),
      exists: (path) => execute((tx) => namespaceExistsIn(tx, path)),
      list: (path) => execute((tx) => listNamespaces(tx, path)),
      move: (from, to) => execute((tx) => this.move(tx, from, to)),
      remove: (path) => execute((tx) => this.remove(tx, path)),
      purge: (path) => this.purge(path, checkIn),
    };
  }

  /** Another number whenever a path can have lost its meaning. */
  get version(): number {
    return this.#version;
  }

  /** The namespace at a path. Throws NOT_FOUND and INVALID_ARGUMENT. */
  find(view: ReadView, path: string): SessionNamespace {
    if (path === globalNamespace.name) return globalNamespace;
    if (view !== this.#shard.tip) return { id: findNamespace(view, path), name: path };
    const known = this.#known.get(path);
    if (known !== undefined) return known;
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    const found = { id: findNamespace(view, path), name: path };
    this.#known.set(path, found);
    return found;
  }

  /** The path of the namespace with this id; undefined if it was removed. */
  pathOf(id: number): string | undefined {
    return pathOfId(id, (base) => this.#pathOfBase(base));
  }

  /** All live namespaces, then the numbered databases in which this shard has stored keys. */
  *names(): Iterable<string> {
    const { tip } = this.#shard;
    yield* livePaths(tip);
    const paths = (this.#paths = namespacePaths(tip));
    for (const [row] of tip.range(countPrefix + keyU32(DATABASE_IDS_START), countPrefixEnd)) {
      const path = pathOfId(readKeyU32(row, countPrefix.length), (id) => paths.get(id));
      if (path !== undefined) yield path;
    }
  }

  #pathOfBase(id: number): string | undefined {
    if (id === globalNamespace.id) return globalNamespace.name;
    const path = this.#assumed?.get(id) ?? this.#paths?.get(id);
    if (path !== undefined) return path;
    this.#paths = namespacePaths(this.#shard.tip);
    return this.#paths.get(id);
  }

  /** Throws NOT_FOUND if the namespace is no longer at its path. */
  check(view: ReadView, { id, name }: SessionNamespace): void {
    if (findNamespace(view, name) !== id) throw noSuchNamespace(name);
  }

  /** The same namespace under the name that it has now; undefined: it was removed. */
  current(namespace: SessionNamespace): SessionNamespace | undefined {
    const { id } = namespace;
    try {
      if (this.find(this.#shard.tip, namespace.name).id === id) return namespace;
    } catch {
      // It may be somewhere else.
    }
    const name = this.pathOf(id);
    return name === undefined ? undefined : { id, name };
  }

  create(tx: Transaction, path: string): void {
    createNamespace(tx, path);
    this.#noteChanging(tx);
  }

  move(tx: Transaction, from: string, to: string): void {
    moveNamespace(tx, from, to);
    this.#changes(tx);
  }

  remove(tx: Transaction, path: string): void {
    removeNamespace(tx, path);
    this.#changes(tx);
  }

  /** Deletes a removed namespace with all in and below it. Resolves when that is durable. */
  async purge(path: string, check: (tx: Transaction) => void = () => {}): Promise<void> {
    let isGone = false;
    while (!isGone) {
      isGone = await this.#shard.execute((tx) => {
        check(tx);
        this.#changes(tx);
        return purgeNamespace(tx, path, { models, limit: PURGE_STEP, onPurge: this.#onPurge });
      });
    }
  }

  /** Whether the operation has another tree than the tip. */
  isChangedIn(tx: ReadView): boolean {
    return this.#changing === tx;
  }

  /** Runs work for which these ids have these paths already: see assumed-namespace.ts. */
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

  /** What was derived from the tree is to be derived again. */
  touch(): void {
    this.#version++;
  }

  /** The rows are a copy, in which paths have lost their meaning. */
  reload(): void {
    this.#changed();
    this.#onMoved();
  }

  /** Now for the rest of the operation, and again when what it did is the tip. */
  #changes(tx: Transaction): void {
    this.#changed();
    tx.onApplied(() => this.#changed());
    tx.onDurable(this.#onMoved);
    this.#noteChanging(tx);
  }

  #noteChanging(tx: Transaction): void {
    const before = this.#changing;
    this.#changing = tx;
    tx.onApplied(() => void (this.#changing = undefined));
    tx.onUndone(() => void (this.#changing = before));
  }

  #changed(): void {
    this.#version++;
    this.#known.clear();
    this.#paths = undefined;
  }
}

/** Rows of expiry are left: they are removed when their time has come. */
function keyRanges(namespaceId: number): ReturnType<RangesOf> {
  const { ranges, countKey } = new Keyspace(namespaceId);
  return [...ranges, { start: countKey, end: `${countKey}\0` }];
}
