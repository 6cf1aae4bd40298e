/**
 * API keys of databases of time series. A key reads or writes one database, or the measurements in
 * it whose names match a pattern. The key is shown once, when it is created; only its hash is
 * stored (StoredApiKey). A dropped key is denied from the next request on.
 */
import { isError } from "../../../base/any-realm.ts";
import { sha256 } from "../../../base/sha256.ts";
import { compileCachedRegex } from "../../../influxql/select/plan/evaluate.ts";
import type { CatalogObjectStore } from "../../../models/series/catalog/catalog-objects.ts";
import { seriesError } from "../../../models/series/catalog/series-error.ts";
import type { Random } from "../../../ports/random.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { StoredApiKey } from "../state/definition-contents.ts";
import type { SeriesModels } from "../state/series-models.ts";

/** The prefix of every key, which makes a leaked key recognizable. */
const KEY_PREFIX = "cronos_";
const SECRET_BYTES = 32;

export interface NewApiKey {
  readonly name: string;
  readonly database: string;
  readonly access: "READ" | "WRITE";
  /** An RE2 pattern of the measurements that the key may access. If omitted, it may access all. */
  readonly pattern?: string;
}

/** The listed properties of a key, which exclude its secret. */
export interface ApiKeyInfo {
  readonly name: string;
  readonly access: "READ" | "WRITE";
  readonly pattern?: string;
  /** The creation time in Unix ms. */
  readonly created: number;
}

/** Matches the measurements that a key may access. */
export interface MeasurementPattern {
  readonly source: string;
  matches(measurement: string): boolean;
}

/** A stored API key that matches the secret that a client sent. */
export interface VerifiedApiKey {
  readonly name: string;
  readonly databaseId: number;
  readonly access: "READ" | "WRITE";
  readonly pattern: MeasurementPattern | undefined;
  /** Returns false once the key has been dropped. */
  isValid(): boolean;
}

export class SeriesApiKeyStore {
  readonly #shard: Shard;
  readonly #random: Random;
  readonly #catalog: SeriesModels["catalog"];
  readonly #keys: CatalogObjectStore<StoredApiKey>;
  /**
   * A cache of the keys by hash. It is valid while `#version` equals the version of the
   * definitions.
   */
  #keysByHash = new Map<string, VerifiedApiKey>();
  #version = -1;
  readonly #listeners = new Set<() => void>();

  constructor(options: {
    readonly shard: Shard;
    readonly random: Random;
    readonly models: Pick<SeriesModels, "catalog" | "apiKeys">;
  }) {
    this.#shard = options.shard;
    this.#random = options.random;
    this.#catalog = options.models.catalog;
    this.#keys = options.models.apiKeys;
  }

  /**
   * Creates a key, and resolves with its secret when it is durable. Names are unique within a
   * database.
   */
  async create({ name, database, access, pattern }: NewApiKey): Promise<string> {
    if (pattern !== undefined) measurementPattern(pattern);
    const secret = Buffer.from(this.#random.bytes(SECRET_BYTES)).toString("base64url");
    const key = `${KEY_PREFIX}${secret}`;
    await this.#shard.execute((tx) => {
      const { id } = this.#catalog.requireDatabase(database);
      if (this.#keys.get(id, name) !== undefined) {
        throw seriesError("ALREADY_EXISTS", `api key already exists: ${name}`);
      }
      const content: StoredApiKey = {
        access,
        ...(pattern === undefined ? {} : { pattern }),
        hash: hashOf(key),
        created: this.#shard.now,
      };
      this.#keys.put(tx, { databaseId: id, name, content });
    });
    return key;
  }

  /** Lists the keys of a database in creation order. */
  list(database: string): readonly ApiKeyInfo[] {
    const { id } = this.#catalog.requireDatabase(database);
    return this.#keys.list(id).map(({ name, content: { access, pattern, created } }) => {
      return { name, access, ...(pattern === undefined ? {} : { pattern }), created };
    });
  }

  /** Revokes a key immediately, and resolves when that is durable. */
  async drop(database: string, name: string): Promise<void> {
    await this.#shard.execute((tx) => {
      const { id } = this.#catalog.requireDatabase(database);
      if (this.#keys.remove(tx, id, name)) return;
      throw seriesError("NOT_FOUND", `api key not found: ${name}`);
    });
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` whenever a key is dropped. Returns a function that unsubscribes. */
  onDropped(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the stored key for a secret, or undefined if there is none. */
  find(key: string): VerifiedApiKey | undefined {
    if (this.#version !== this.#keys.version) this.#readAll();
    // The lookup uses the hash, so its timing reveals nothing about the secret.
    return this.#keysByHash.get(hashOf(key));
  }

  #readAll(): void {
    this.#keysByHash.clear();
    for (const { databaseId, name, content } of this.#keys.list()) {
      const { access, pattern, hash } = content;
      this.#keysByHash.set(hash, {
        name,
        databaseId,
        access,
        pattern: pattern === undefined ? undefined : measurementPattern(pattern),
        isValid: () => this.#keys.get(databaseId, name)?.hash === hash,
      });
    }
    this.#version = this.#keys.version;
  }
}

function hashOf(key: string): string {
  return Buffer.from(sha256(Buffer.from(key).toString("latin1")), "latin1").toString("hex");
}

function measurementPattern(source: string): MeasurementPattern {
  try {
    const compiled = compileCachedRegex(source);
    return { source, matches: (measurement) => compiled.matcher(measurement).find() };
  } catch (error) {
    const reason = isError(error) ? error.message : String(error);
    throw seriesError("INVALID_ARGUMENT", `invalid pattern of an api key: ${reason}`);
  }
}
