/**
 * Predicts for a dry run which documents the validator and the unique indexes of a bucket refuse.
 * The keys of unique indexes are kept in memory up to a limit; beyond it, those indexes are
 * reported as not checked.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { CompiledIndexRules } from "../../models/documents/bucket-rules.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import { indexFieldsOf } from "../../models/documents/bucket.ts";
import { duplicateKeyError } from "../../models/documents/duplicate-key.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { explainMismatch } from "../../mql/filter/reasons/explain-mismatch.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import type { QueryContext } from "../../mql/query-context.ts";
import { documentFrom, subdocumentOf } from "./document-fields.ts";

const KEYS_MAX = 500_000;

/** The definition of a bucket, with options and indexes in MongoDB's format. */
export interface DocumentConstraintOptions {
  /** The bucket's full name, as "namespace.bucket". */
  readonly place: string;
  readonly options: BsonDocument;
  readonly indexes: readonly BsonDocument[];
  /** Indexes that are built after the documents are written. */
  readonly laterIndexes?: readonly BsonDocument[];
  /** Returns the bucket's existing documents. It may throw PERMISSION_DENIED. */
  readonly stored: () => AsyncIterable<Buffer> | Iterable<Buffer>;
  readonly keysMax?: number;
}

interface UniqueIndex {
  readonly rules: CompiledIndexRules;
  readonly keys: Set<Key>;
  readonly isLater: boolean;
}

export class DocumentConstraintChecker {
  readonly #given: DocumentConstraintOptions;
  readonly #collation: Collation | undefined;
  readonly #validator: Filter | undefined;
  readonly #unique: readonly UniqueIndex[];
  readonly #ids = new Set<Key>();
  readonly #indexFaults = new Map<string, string>();
  #keyCount = 0;
  readonly #context: QueryContext;
  #isLoaded = false;
  /** Why the unique indexes are no longer checked. */
  #uncheckedReason: string | undefined;

  constructor(given: DocumentConstraintOptions) {
    const { options, indexes, laterIndexes = [] } = given;
    this.#given = given;
    const validator = subdocumentOf(options, "validator");
    const isOff = options.get("validationLevel") === "off" || validator.size === 0;
    const isEnforced = !isOff && options.get("validationAction") !== "warn";
    const collation = options.get("collation");
    this.#collation = isDocument(collation) ? makeCollation(collation) : undefined;
    const context = (this.#context = { now: Date.now(), collation: this.#collation });
    this.#validator = isEnforced ? compileFilter(validator, context) : undefined;
    const id = { key: documentFrom({ _id: 1 }), name: "_id_", unique: true };
    const collatedId = collation === undefined ? [] : [documentFrom({ ...id, collation })];
    const others = indexes.filter((index) => index.get("name") !== "_id_");
    this.#unique = [
      ...[...collatedId, ...others].flatMap((index) => uniqueIndex(index, false)),
      ...laterIndexes.flatMap((index) => uniqueIndex(index, true)),
    ];
  }

  /** True if there is no validator or unique index that could reject a document. */
  get isEmpty(): boolean {
    return this.#validator === undefined && this.#unique.length === 0;
  }

  /**
   * Returns the validator's error for the document, if any. The server checks this before the _id.
   */
  validationError(document: Buffer): string | undefined {
    if (this.#validator?.matches(document) !== false) return undefined;
    const validator = subdocumentOf(this.#given.options, "validator");
    const { text } = explainMismatch(validator, document, this.#context);
    return `Document failed validation: ${text}`;
  }

  /**
   * Returns the error if the document violates a unique index, and otherwise records it as written.
   * It must have an _id.
   */
  async conflict(document: Buffer): Promise<string | undefined> {
    await this.#load();
    return this.#add(document, false);
  }

  /** Returns the reason why the named index of `laterIndexes` cannot be built, if any. */
  async indexFault(name: string): Promise<string | undefined> {
    if (this.#unique.some(({ isLater }) => isLater)) await this.#load();
    return this.#indexFaults.get(name);
  }

  /** The rules that were not applied to all documents. */
  unchecked(): string[] {
    if (this.#uncheckedReason === undefined) return [];
    const names = this.#unique.map(({ rules }) => rules.index.name);
    return names.map(
      (name) => `the unique index ${name} of ${this.#given.place} (${this.#uncheckedReason})`,
    );
  }

  async #load(): Promise<void> {
    if (this.#isLoaded || this.#unique.length === 0) return;
    this.#isLoaded = true;
    try {
      for await (const document of this.#given.stored()) {
        this.#add(document, true);
        if (this.#uncheckedReason !== undefined) return;
      }
    } catch (error) {
      if (!isCronosError(error, "PERMISSION_DENIED")) throw error;
      this.#uncheckedReason = "no access";
    }
  }

  #add(document: Buffer, isStored: boolean): string | undefined {
    if (this.#uncheckedReason !== undefined || this.#unique.length === 0) return undefined;
    // Skip a document whose _id was already seen, because the caller handles duplicate ids.
    if (this.#ids.has(documentIdKey(document))) return undefined;
    const found = this.#unique.map((index) => ({ index, ...this.#keysIn(index, document) }));
    const refusal = found.find(({ index, fault }) => fault !== undefined && !index.isLater);
    if (refusal !== undefined && !isStored) return refusal.fault;
    this.#ids.add(documentIdKey(document));
    for (const { index, keys, fault } of found) {
      const { name } = index.rules.index;
      if (index.isLater && fault !== undefined && !this.#indexFaults.has(name)) {
        this.#indexFaults.set(name, fault);
      }
      for (const key of keys) index.keys.add(key);
      this.#keyCount += keys.length;
    }
    const { keysMax = KEYS_MAX } = this.#given;
    if (this.#keyCount + this.#ids.size > keysMax) this.#uncheckedReason = "too many documents";
    return undefined;
  }

  #keysIn(index: UniqueIndex, document: Buffer): { keys: readonly Key[]; fault?: string } {
    const { name, key: pattern } = index.rules.index;
    try {
      const { keys } = index.rules.keysOf(document);
      const taken = keys.find((key) => index.keys.has(key));
      if (taken === undefined) return { keys };
      if (name === "_id_") return { keys, fault: "another document has its _id" };
      const entry = { index: name, pattern, values: index.rules.finder.valuesOf(document, taken) };
      return { keys, fault: duplicateKeyError(this.#given.place, entry).message };
    } catch (error) {
      if (!isCronosError(error)) throw error;
      return { keys: [], fault: error.message };
    }
  }
}

/**
 * Returns a list with the compiled index, or an empty list if the index is not unique or is
 * invalid.
 */
function uniqueIndex(spec: BsonDocument, isLater: boolean): UniqueIndex[] {
  const preparesUnique = !isLater && spec.get("prepareUnique") === true;
  if (!spec.get("unique") && !preparesUnique) return [];
  const key = subdocumentOf(spec, "key");
  const optional = (name: string) => (spec.has(name) ? subdocumentOf(spec, name) : undefined);
  try {
    const rules = new CompiledIndexRules({
      id: 0,
      name: String(spec.get("name")),
      key,
      fields: indexFieldsOf(key),
      isUnique: true,
      preparesUnique,
      isSparse: Boolean(spec.get("sparse")),
      partialFilter: optional("partialFilterExpression"),
      expireAfterSeconds: undefined,
      collation: optional("collation"),
      isHidden: false,
      types: undefined,
      others: undefined,
      state: "ready",
      error: undefined,
      hasLongKeys: false,
    });
    return [{ rules, keys: new Set(), isLater }];
  } catch (error) {
    if (!isCronosError(error)) throw error;
    return [];
  }
}
