/**
 * Named objects that are defined in a database: continuous queries, subscriptions, topic bindings
 * and API keys. They are stored as catalog rows (catalog-rows.ts) and mirrored in memory.
 *
 *   key    "Sc", kind u8, database id u32, name
 *   value  JSON: order u32, name, content (depends on the kind)
 *
 * `order` increases with each definition of a kind, so that they can be listed in creation order.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32, encodeKeyU8, readKeyU32 } from "../../../base/key.ts";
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

/** The definitions of one kind. `T` must be serializable as JSON. */
export class CatalogObjectStore<T extends object> implements DerivedState {
  readonly #prefix: Key;
  /** The definitions, keyed by row key. */
  readonly #rows = new Map<Key, Row<T> & { readonly databaseId: number }>();
  #lastOrder = 0;
  #version = 0;

  /** The caller attaches the new object to the shard so that it is rebuilt after a rollback. */
  constructor(
    kind: (typeof catalogObjectKindCodes)[keyof typeof catalogObjectKindCodes],
    view: ReadView,
  ) {
    this.#prefix = catalogPrefix + encodeKeyU8(kind);
    this.rebuild(view);
  }

  /** A counter that increases on every change or rollback. */
  get version(): number {
    return this.#version;
  }

  rebuild(view: ReadView): void {
    this.#version++;
    this.#rows.clear();
    for (const [key, value] of view.range(this.#prefix, prefixUpperBound(this.#prefix))) {
      const databaseId = readKeyU32(key, this.#prefix.length);
      const row = decodeJsonBytes<Row<T>>(value);
      this.#rows.set(key, { ...row, databaseId });
      this.#lastOrder = Math.max(this.#lastOrder, row.order);
    }
  }

  /** Returns the definitions of one database, or of all databases, in creation order. */
  list(databaseId?: number): readonly NamedCatalogObject<T>[] {
    return [...this.#rows.values()]
      .filter((row) => databaseId === undefined || row.databaseId === databaseId)
      .toSorted((a, b) => a.order - b.order);
  }

  get(databaseId: number, name: string): T | undefined {
    return this.#rows.get(this.#key(databaseId, name))?.content;
  }

  /** Adds or replaces a definition. */
  put(tx: Transaction, { databaseId, name, content }: NamedCatalogObject<T>): void {
    const key = this.#key(databaseId, name);
    const before = this.#rows.get(key);
    if (before === undefined) this.#checkLimits(name);
    const order = before?.order ?? ++this.#lastOrder;
    const row: Row<T> = { order, name, content };
    tx.put(key, encodeJsonBytes(row));
    this.#rows.set(key, { ...row, databaseId });
    this.#version++;
    tx.onUndone(() => this.#restore(key, before));
  }

  /** Removes a definition and returns whether it existed. */
  remove(tx: Transaction, databaseId: number, name: string): boolean {
    const key = this.#key(databaseId, name);
    const before = this.#rows.get(key);
    if (before === undefined) return false;
    tx.delete(key);
    this.#rows.delete(key);
    this.#version++;
    tx.onUndone(() => this.#restore(key, before));
    return true;
  }

  /** Removes all definitions of a database that is being dropped. */
  removeAll(tx: Transaction, databaseId: number): void {
    for (const { name } of this.list(databaseId)) this.remove(tx, databaseId, name);
  }

  #restore(key: Key, before: (Row<T> & { readonly databaseId: number }) | undefined): void {
    this.#version++;
    if (before === undefined) this.#rows.delete(key);
    else this.#rows.set(key, before);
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
