/**
 * Named objects that are defined in a database: continuous queries, subscriptions, topic bindings
 * and API keys. They are stored as catalog rows (catalog-rows.ts) and mirrored in memory.
 *
 *   key    "Sc", kind u8, database id u32, name
 *   value  JSON: order u32, name, content (depends on the kind)
 *
 * `order` increases with each definition of a kind, so that they can be listed in creation order.
 */
import { assert } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32, encodeKeyU8, readKeyU32 } from "../../../base/key.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { finishSteps, mapInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { DerivedState } from "../../../shard/shard-options.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import {
  catalogPrefix,
  encodeJsonBytes,
  encodeNameKeyPart,
  prefixUpperBound,
  decodeJsonBytes,
} from "./catalog-rows.ts";
import { seriesError } from "./series-error.ts";

/** The number of each kind of definition. These numbers are stored and must never change. */
export const catalogObjectKindCodes = {
  continuousQuery: 16,
  subscription: 17,
  binding: 18,
  apiKey: 19,
  ruleFile: 20,
} as const;

type CatalogObjectKindCode = (typeof catalogObjectKindCodes)[keyof typeof catalogObjectKindCodes];

/** The maximum number of definitions of one kind across all databases. */
export const CATALOG_OBJECTS_PER_KIND_MAX = 10_000;

const NAME_BYTES_MAX = 255;

/** A definition together with its database and name. */
export interface NamedCatalogObject<T> {
  readonly databaseId: number;
  readonly name: string;
  readonly content: T;
}

interface Row<T> {
  readonly order: number;
  readonly name: string;
  readonly content: T;
}

type Definition<T> = Row<T> & NamedCatalogObject<T>;

/** The definitions of one kind. `T` must be serializable as JSON. */
export class CatalogObjectStore<T extends object> implements DerivedState {
  readonly #kind: CatalogObjectKindCode;
  readonly #prefix: Key;
  /** The definitions, keyed by row key. */
  readonly #rows = new Map<Key, Definition<T>>();
  readonly #rowsByDatabase = new Map<number, Map<Key, Definition<T>>>();
  #lastOrder = 0;
  #version = 0;

  /**
   * The caller attaches the new object to the shard so that it is rebuilt after a rollback. Without a
   * view, it is empty.
   */
  constructor(kind: CatalogObjectKindCode, view?: ReadView) {
    this.#kind = kind;
    this.#prefix = prefixOfKind(kind);
    if (view !== undefined) this.rebuild(view);
  }

  /** Works like the constructor, in steps. */
  static *load<T extends object>(
    kind: CatalogObjectKindCode,
    snapshot: ReadView,
  ): Steps<CatalogObjectStore<T>> {
    const store = new CatalogObjectStore<T>(kind);
    yield* store.#read(snapshot);
    return store;
  }

  /** A counter that increases on every change or rollback, except in saveProgress(). */
  get version(): number {
    return this.#version;
  }

  rebuild(view: ReadView): void {
    finishSteps(this.#read(view));
  }

  *#read(view: ReadView): Steps<void> {
    this.#version++;
    this.#rows.clear();
    this.#rowsByDatabase.clear();
    const rows = yield* mapInSteps(readCatalogObjects<T>(view, this.#kind), (row) => row);
    // With the map in creation order, list() has nothing to move.
    for (const [key, row] of rows.toSorted(([, a], [, b]) => a.order - b.order)) {
      this.#set(key, row);
      this.#lastOrder = Math.max(this.#lastOrder, row.order);
    }
  }

  /** Returns the definitions of one database, or of all databases, in creation order. */
  list(databaseId?: number): readonly NamedCatalogObject<T>[] {
    const rows = databaseId === undefined ? this.#rows : this.#rowsByDatabase.get(databaseId);
    return [...(rows?.values() ?? [])].toSorted((a, b) => a.order - b.order);
  }

  hasAnyIn(databaseId: number): boolean {
    return this.#rowsByDatabase.has(databaseId);
  }

  get(databaseId: number, name: string): T | undefined {
    return this.#rows.get(this.#key(databaseId, name))?.content;
  }

  /** Adds or replaces a definition. */
  put(tx: Transaction, definition: NamedCatalogObject<T>): void {
    this.#write(tx, definition);
    this.#advanceVersion(tx);
  }

  /**
   * Replaces a definition with one that differs only in its task's progress. Running tasks do this
   * all the time, so it must not invalidate what is derived from all definitions.
   */
  saveProgress(tx: Transaction, definition: NamedCatalogObject<T>): void {
    assert(this.get(definition.databaseId, definition.name) !== undefined, "Unknown definition");
    this.#write(tx, definition);
  }

  /** Removes a definition and returns whether it existed. */
  remove(tx: Transaction, databaseId: number, name: string): boolean {
    const key = this.#key(databaseId, name);
    const before = this.#rows.get(key);
    if (before === undefined) return false;
    tx.delete(key);
    this.#delete(key, databaseId);
    tx.onUndone(() => this.#set(key, before));
    this.#advanceVersion(tx);
    return true;
  }

  /** Removes all definitions of a database that is being dropped. */
  removeAll(tx: Transaction, databaseId: number): void {
    for (const { name } of this.list(databaseId)) this.remove(tx, databaseId, name);
  }

  #write(tx: Transaction, { databaseId, name, content }: NamedCatalogObject<T>): void {
    const key = this.#key(databaseId, name);
    const before = this.#rows.get(key);
    if (before === undefined) this.#checkLimits(name);
    const order = before?.order ?? ++this.#lastOrder;
    const row: Row<T> = { order, name, content };
    tx.put(key, encodeJsonBytes(row));
    this.#set(key, { order, name, content, databaseId });
    tx.onUndone(() => (before ? this.#set(key, before) : this.#delete(key, databaseId)));
  }

  #advanceVersion(tx: Transaction): void {
    this.#version++;
    tx.onUndone(() => this.#version++);
  }

  #set(key: Key, row: Definition<T>): void {
    this.#rows.set(key, row);
    getOrCreate(this.#rowsByDatabase, row.databaseId, () => new Map()).set(key, row);
  }

  #delete(key: Key, databaseId: number): void {
    this.#rows.delete(key);
    const ofDatabase = this.#rowsByDatabase.get(databaseId);
    ofDatabase?.delete(key);
    if (ofDatabase?.size === 0) this.#rowsByDatabase.delete(databaseId);
  }

  #checkLimits(name: string): void {
    if (name === "") throw seriesError("INVALID_ARGUMENT", "invalid name");
    if (Buffer.byteLength(name) > NAME_BYTES_MAX) {
      throw seriesError("INVALID_ARGUMENT", "name too long");
    }
    if (this.#rows.size >= CATALOG_OBJECTS_PER_KIND_MAX) {
      throw seriesError("TOO_LARGE", `definitions must be at most ${CATALOG_OBJECTS_PER_KIND_MAX}`);
    }
  }

  #key(databaseId: number, name: string): Key {
    return this.#prefix + encodeKeyU32(databaseId) + encodeNameKeyPart(name);
  }
}

/** Reads the stored definitions of one kind, with their row keys. */
function* readCatalogObjects<T>(
  view: ReadView,
  kind: CatalogObjectKindCode,
): Iterable<readonly [Key, Definition<T>]> {
  const prefix = prefixOfKind(kind);
  for (const [key, value] of view.range(prefix, prefixUpperBound(prefix))) {
    const { order, name, content } = decodeJsonBytes<Row<T>>(value);
    yield [key, { order, name, content, databaseId: readKeyU32(key, prefix.length) }];
  }
}

function prefixOfKind(kind: CatalogObjectKindCode): Key {
  return catalogPrefix + encodeKeyU8(kind);
}
