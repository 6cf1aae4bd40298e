/**
 * Looks up and creates the buckets of a session, and connects document writes to locks, the change
 * log, vector indexes and metrics.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { mapInSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { findElement, readValue } from "../../bson/read.ts";
import { bsonDocumentFromFields, ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { checkShardOwnsDocument } from "../../models/documents/placement-rules.ts";
import {
  bucketMovedError,
  isDividedByNonIdKey,
  shardOfDocument,
} from "../../models/documents/placement.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { BucketCatalog, newUuid } from "../../models/documents/catalog.ts";
import type { DefinitionListener } from "../../models/documents/catalog.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { BucketWriter, idFieldName } from "../../models/documents/bucket-writer.ts";
import type { WrittenDocument } from "../../models/documents/bucket-writer.ts";
import type { ChangeLog } from "../../models/documents/change-log.ts";
import { packChanges } from "../../models/documents/change-chunks.ts";
import {
  estimateChangeBytes,
  prepareChange,
  trimChangeToWriteLimit,
} from "../../models/documents/changes.ts";
import type {
  DefinitionChangeKind,
  ChangedBucket,
  StoredChange,
} from "../../models/documents/changes.ts";
import { UnwatchedWriteCollector } from "../../models/documents/recent-changes.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { VectorChange } from "../../models/documents/vector/vector-row-writer.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { DocumentRouter } from "./document-calls.ts";
import { DocumentLocks } from "./document-locks.ts";
import type { QueryResourceTracker } from "./query-resource-tracker.ts";
import type { ShardKeyChange } from "./documents-api.ts";
import { rowKeyOfChange, UncommittedChangeTracker } from "./uncommitted-change-tracker.ts";
import type { DocumentSampler } from "./document-sampler.ts";
import type { VectorIndexCache } from "./vector-index-cache.ts";
import { notSupportedOnViewError, viewDefinitionOf } from "./view-definition.ts";

export interface BucketManagerDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly changes: ChangeLog;
  readonly images: VectorIndexCache;
  readonly shard: Shard;
  readonly sampler: DocumentSampler;
  readonly use: QueryResourceTracker;
  /** Called when a definition was created or changed. */
  readonly onChanged: DefinitionListener;
  /** Called when a bucket was dropped or renamed. */
  readonly onRemoved?: () => void;
  /** Called when document writes have become durable. Deletes are not counted. */
  readonly onWritten?: (bucket: Bucket, documents: number) => void;
  /** Called when an insert that has left the excess of a capped bucket has become durable. */
  readonly onExcess?: (bucket: Bucket) => void;
  /** Returns true while only writes that free disk space are accepted. */
  readonly isDiskFull: () => boolean;
}

export class BucketManager {
  /**
   * The number of this shard. Only shard 0 creates buckets; the others have copies of their
   * definitions.
   */
  shard = 0;
  /** The router to the other shards, or undefined if this is the only shard. */
  router: DocumentRouter | undefined;
  readonly catalog: BucketCatalog;
  readonly locks: DocumentLocks;
  readonly uncommitted = new UncommittedChangeTracker();
  readonly #deps: BucketManagerDependencies;
  readonly #ids: ObjectIdGenerator;
  /** The buckets that create() has returned to an interactive transaction, until their first write. */
  readonly #unwritten = new WeakMap<Bucket, Transaction>();

  constructor(deps: BucketManagerDependencies) {
    this.#deps = deps;
    this.catalog = new BucketCatalog(deps.onChanged, deps.onRemoved);
    this.locks = new DocumentLocks(deps.clock, deps.shard);
    this.#ids = new ObjectIdGenerator(deps);
  }

  /** Returns the call's namespace, or undefined if it does not exist. */
  namespaceOf(context: SessionCallContext): SessionNamespace | undefined {
    try {
      return context.namespace;
    } catch (error) {
      if (isCronosError(error, "NOT_FOUND")) return undefined;
      throw error;
    }
  }

  /** Returns the namespace with this name, or undefined if it does not exist. */
  namespaceNamed(
    view: ReadView,
    context: SessionCallContext,
    name: string,
  ): SessionNamespace | undefined {
    try {
      return context.namespaces.find(view, name);
    } catch (error) {
      if (isCronosError(error, "NOT_FOUND") || isCronosError(error, "INVALID_ARGUMENT")) {
        return undefined;
      }
      throw error;
    }
  }

  /**
   * Returns the namespace to write to, and creates it unless the call requires it to exist. Must be
   * called before write().
   */
  namespaceToWrite(
    context: SessionCallContext,
    name: string = context.namespaceName,
  ): SessionNamespace {
    const isOwn = name === context.namespaceName;
    if (isOwn && context.requiresNamespace) return context.namespace;
    const find = (): SessionNamespace | undefined => {
      return isOwn ? this.namespaceOf(context) : this.namespaceNamed(context.view(), context, name);
    };
    const namespace = find();
    if (namespace !== undefined) return namespace;
    if (this.shard !== 0) throw bucketNotFoundError(name);
    return context.writeApart((tx) => {
      context.namespaces.create(tx, name);
      return context.namespaces.find(tx, name);
    });
  }

  /**
   * Looks up a bucket in the call's namespace. Throws if the bucket is being removed or is a view.
   */
  find(view: ReadView, context: SessionCallContext, name: string): Bucket | undefined {
    const namespace = this.namespaceOf(context);
    return namespace && this.findIn(view, namespace, name);
  }

  findIn(view: ReadView, namespace: SessionNamespace, name: string): Bucket | undefined {
    const bucket = this.findAny(view, namespace, name);
    if (bucket !== undefined && viewDefinitionOf(bucket.settings) !== undefined) {
      throw notSupportedOnViewError(`${namespace.name}.${name}`);
    }
    return bucket;
  }

  /** Like findIn(), but also returns views. */
  findAny(view: ReadView, namespace: SessionNamespace, name: string): Bucket | undefined {
    const bucket = this.catalog.find(view, namespace.id, name);
    if (bucket?.isRemoved === true) throw beingRemoved(name);
    return bucket;
  }

  /** Like find(), but throws NamespaceNotFound if the bucket does not exist. */
  get(view: ReadView, context: SessionCallContext, name: string): Bucket {
    const bucket = this.find(view, context, name);
    if (bucket === undefined) throw bucketNotFoundError(`${context.namespaceName}.${name}`);
    return bucket;
  }

  /**
   * Must be called before findOrCreate() by a request that has written nothing yet. Its bucket may
   * have been dropped during a pause, and only the meta shard can create it, so it is routed again.
   */
  checkCanCreate(tx: Transaction, namespace: SessionNamespace, name: string): void {
    if (this.shard !== 0 && this.findIn(tx, namespace, name) === undefined)
      throw bucketMovedError(name);
  }

  findOrCreate(tx: Transaction, namespace: SessionNamespace, name: string): Bucket {
    return this.findIn(tx, namespace, name) ?? this.create(tx, namespace, { name });
  }

  create(
    tx: Transaction,
    namespace: SessionNamespace,
    { name, settings }: { readonly name: string; readonly settings?: Bucket["settings"] },
  ): Bucket {
    if (this.shard !== 0) throw bucketNotFoundError(`${namespace.name}.${name}`);
    const uuid = newUuid(this.#deps.random);
    const bucket = this.catalog.create(tx, { namespaceId: namespace.id, name, uuid }, settings);
    this.recordDefinitionChange(tx, { namespace, bucket }, { kind: "create", is: {} });
    tx.onApplied(() => this.router?.created(bucket));
    if (tx.forQuery !== undefined) this.#unwritten.set(bucket, tx);
    return bucket;
  }

  drop(tx: Transaction, namespace: SessionNamespace, bucket: Bucket): void {
    withConflictChecks(tx, () => this.catalog.drop(tx, bucket));
    this.recordChange(tx, { kind: "drop", ...changeLocationOf({ namespace, bucket }) });
  }

  dropAll(tx: Transaction, namespace: SessionNamespace): Steps<void> {
    return wrapEachStep(this.#dropAll(tx, namespace), (step) => withConflictChecks(tx, step));
  }

  *#dropAll(tx: Transaction, namespace: SessionNamespace): Steps<void> {
    const buckets = yield* this.catalog.dropAll(tx, namespace.id);
    if (this.shard !== 0) return;
    const drops = yield* mapInSteps(buckets, (bucket): StoredChange => {
      return { kind: "drop", ...changeLocationOf({ namespace, bucket }) };
    });
    const all = { namespace: namespace.name, namespaceId: namespace.id, bucket: "" };
    yield* this.#deps.changes.noteDatabaseDrop(tx, { kind: "dropDatabase", ...all }, drops);
  }

  /**
   * Renames a bucket. The new name must be free; `dropped` is the bucket that was dropped to free
   * it, if any.
   */
  rename(
    tx: Transaction,
    { namespace, bucket }: BucketWriteTarget,
    to: {
      readonly namespace: SessionNamespace;
      readonly name: string;
      readonly dropped: Bucket | undefined;
    },
  ): void {
    this.catalog.rename(tx, bucket, { namespaceId: to.namespace.id, name: to.name });
    const location = { namespace: to.namespace.name, bucket: to.name };
    const from = changeLocationOf({ namespace, bucket });
    this.recordChange(tx, {
      kind: "rename",
      ...from,
      to: location,
      toNamespaceId: to.namespace.id,
      droppedUuid: to.dropped?.uuid,
    });
  }

  /** Records a change of a bucket's definition in the change log. */
  recordDefinitionChange(
    tx: Transaction,
    target: BucketWriteTarget,
    { kind, was, is }: DefinitionChange,
  ): void {
    const { bucket } = target;
    const whole = ({ settings = bucket.settings, index }: DefinitionPart): Bucket => {
      return { ...bucket, settings, indexes: index === undefined ? [] : [index] };
    };
    this.recordChange(tx, {
      kind,
      ...changeLocationOf(target),
      was: was && whole(was),
      is: is && whole(is),
    });
  }

  /** Records a bucket-level change in the change log. Only the meta shard records these changes. */
  recordChange(tx: Transaction, change: StoredChange): void {
    if (this.shard === 0) withConflictChecks(tx, () => this.#deps.changes.note(tx, change));
  }

  /** Runs `work` with a writer for one bucket, and then records the changes for change feeds. */
  write<T>(tx: Transaction, target: BucketWriteTarget, work: (writer: BucketWriter) => T): T {
    return withConflictChecks(tx, () => this.#write(tx, target, work));
  }

  #write<T>(
    tx: Transaction,
    { namespace, bucket, skipsValidator, keyChange, isMove = false }: BucketWriteTarget,
    work: (writer: BucketWriter) => T,
  ): T {
    const { changes } = this.#deps;
    const kept: WrittenDocument[] = [];
    const isScattered = isDividedByNonIdKey(bucket);
    const deleted: Key[] = [];
    const vectors: VectorChange[] = [];
    const location = changeLocationOf({ namespace, bucket });
    const unwatched = new UnwatchedWriteCollector();
    const isKept = changes.storesChangesOf(tx, location, unwatched);
    const note = (written: WrittenDocument): void => {
      // Check the document's lock. A write that changes the shard key waits for the lock here,
      // because the transaction that performs the key change cannot wait.
      this.locks.onWritten(tx, bucket, written);
      if (bucket.placement !== undefined) this.#checkOwner(bucket, written, keyChange);
      if (isScattered && written.kind === "delete") deleted.push(rowKeyOfChange(bucket, written));
      if (isMove) return;
      if (isKept) kept.push(written);
      else unwatched.add(written);
    };
    const writer = new BucketWriter({
      tx,
      catalog: this.catalog,
      bucket,
      fullName: `${namespace.name}.${bucket.name}`,
      skipsValidator,
      clock: this.#deps.clock,
      onWritten: note,
      onVector: (change) => vectors.push(change),
    });
    // Reading the definition makes the transaction conflict if the bucket's indexes change before
    // it commits.
    if (tx.forQuery !== undefined) this.catalog.find(tx, bucket.namespaceId, bucket.name);
    const result = work(writer);
    writer.finish();
    // Nobody else can write a new bucket, so this read cannot conflict. It turns the deferred
    // increment into an ordinary write, which a large commit prepares in slices.
    if (this.#unwritten.get(bucket) === tx) readBucketTotals(tx, bucket.id);
    this.#unwritten.delete(bucket);
    if (deleted.length > 0) tx.onApplied(() => this.router?.noteDeleted(deleted));
    if (isScattered && tx.forQuery !== undefined && unwatched.fits) {
      this.#addUncommitted(tx, { namespace, bucket }, isKept ? kept : unwatched.written);
    } else if (isKept) changes.add(tx, this.#storedChanges(location, kept));
    else if (unwatched.count > 0)
      tx.atCommit((own) => this.#addAtCommit(own, location, unwatched), 0);
    tx.onDurable(() => {
      if (!isMove) this.#count(writer.counts);
      this.#deps.sampler.inserted(bucket.id, writer.insertedIdKeys);
      this.#deps.onWritten?.(bucket, writer.counts.inserted + writer.counts.updated);
      if (writer.leavesExcess) this.#deps.onExcess?.(bucket);
    });
    if (vectors.length > 0) tx.onDurable(() => this.#deps.images.changed(vectors));
    return result;
  }

  /**
   * Makes this shard responsible for reporting, to change feeds, the changes that the transaction
   * made on another shard.
   */
  adoptChanges(
    tx: Transaction,
    target: BucketWriteTarget,
    changed: readonly WrittenDocument[],
  ): void {
    withConflictChecks(tx, () => {
      for (const row of changed.map((change) => rowKeyOfChange(target.bucket, change))) {
        // Write a delete for the absent row, so that the next writer of this _id waits for this
        // shard even if the insert here fails.
        if (tx.get(row) === undefined) tx.delete(row);
      }
      this.#addUncommitted(tx, target, changed);
    });
  }

  #addUncommitted(
    tx: Transaction,
    target: BucketWriteTarget,
    changed: readonly WrittenDocument[],
  ): void {
    if (changed.length === 0) return;
    const { changes } = this.#deps;
    const location = changeLocationOf(target);
    const remaining = this.uncommitted.add(tx, target.bucket, changed);
    const stored = changes.storesChangesOf(tx, location)
      ? this.#storedChanges(location, changed).map(trimChangeToWriteLimit)
      : [];
    const bytes = stored.reduce((sum, change) => sum + estimateChangeBytes(change), 0);
    // Encode the changes now, because the commit cannot pause. Few of them move to another shard.
    const rows = packChanges(stored.map(prepareChange));
    const add = (own: Transaction): void => {
      const left = remaining();
      if (rows.length > 0 && left.length === changed.length) return changes.addPrepared(own, rows);
      if (changes.storesChangesOf(own, location))
        return changes.add(own, this.#storedChanges(location, left));
      const writes = new UnwatchedWriteCollector();
      for (const written of left) writes.add(written);
      changes.addUnwatched(own, location, writes);
    };
    tx.atCommit(add, bytes);
  }

  /**
   * Records writes to a bucket that was not watched when they ran. A watch may have started before
   * the commit.
   */
  #addAtCommit(tx: Transaction, location: ChangedBucket, writes: UnwatchedWriteCollector): void {
    const { changes } = this.#deps;
    if (!changes.storesChangesOf(tx, location)) return changes.addUnwatched(tx, location, writes);
    changes.add(tx, this.#storedChanges(location, writes.written));
  }

  #storedChanges(location: ChangedBucket, changed: readonly WrittenDocument[]): StoredChange[] {
    return changed.map((written) => this.#storedChange(location, written));
  }

  #storedChange(location: ChangedBucket, written: WrittenDocument): StoredChange {
    const change = { ...location, ...changeOf(written) };
    // Omit the deleted document from the change if `isBrief` is set, or if the disk is full, where
    // storing it would use the space that the delete frees.
    const isShort = change.kind === "delete" && (written.isBrief || this.#deps.isDiskFull());
    return isShort ? { ...change, before: undefined } : change;
  }

  #checkOwner(
    bucket: Bucket,
    written: WrittenDocument,
    keyChange: ShardKeyChange | undefined,
  ): void {
    const rekeyed = written.before && keyChange;
    if (rekeyed !== undefined) rekeyed.document = written.after;
    checkShardOwnsDocument(
      bucket,
      this.shard,
      rekeyed ? { ...written, after: undefined } : written,
    );
  }

  #count({ inserted, updated, deleted }: BucketWriter["counts"]): void {
    const { metrics } = this.#deps.use;
    if (inserted > 0) metrics.count("documentsInserted", inserted);
    if (updated > 0) metrics.count("documentsUpdated", updated);
    if (deleted > 0) metrics.count("documentsDeleted", deleted);
  }

  readonly newId = (): BsonValue => this.#ids.next();

  /** Returns a generator of ids that route a new document of the bucket to this shard. */
  localIdGenerator(bucket: Bucket | undefined): () => BsonValue {
    const layout = bucket?.placement;
    if (layout?.key?.has("_id") !== true || !layout.shards.includes(this.shard)) return this.newId;
    return () => {
      for (;;) {
        const id = this.newId();
        const document = encodeDocument(bsonDocumentFromFields({ _id: id }));
        if (shardOfDocument(layout, document) === this.shard) return id;
      }
    };
  }
}

export interface BucketWriteTarget {
  readonly namespace: SessionNamespace;
  readonly bucket: Bucket;
  readonly skipsValidator?: boolean | undefined;
  readonly keyChange?: ShardKeyChange | undefined;
  /** Whether the write only moves documents between shards. Change feeds do not report moves. */
  readonly isMove?: boolean;
}

interface DefinitionChange {
  readonly kind: DefinitionChangeKind;
  readonly was?: DefinitionPart;
  readonly is?: DefinitionPart;
}

/** The part of a definition that changed. `settings` defaults to the bucket's current settings. */
interface DefinitionPart {
  readonly settings?: Bucket["settings"];
  readonly index?: Index;
}

function changeLocationOf({ namespace, bucket }: BucketWriteTarget) {
  const uuid = viewDefinitionOf(bucket.settings) === undefined ? bucket.uuid : undefined;
  return { namespace: namespace.name, namespaceId: namespace.id, bucket: bucket.name, uuid };
}

/**
 * Calls `run` with conflict checking enabled for all its reads. A transaction may exempt reads from
 * the check at commit, but exempting reads that other rows depend on would allow duplicate keys and
 * dangling index entries.
 */
export function withConflictChecks<T>(tx: Transaction, run: () => T): T {
  return tx.checked === undefined ? run() : tx.checked(run);
}

function changeOf({ kind, before, after, description }: WrittenDocument) {
  return { kind, before, after, description, id: documentIdOf((after ?? before) as Buffer) };
}

/** Returns the _id of an encoded document, or null if it has none. */
export function documentIdOf(document: Buffer): BsonValue {
  const found = findElement(document, 0, idFieldName);
  return found === undefined ? null : readValue(found);
}

export function bucketNotFoundError(fullName: string): Error {
  return mqlError("NamespaceNotFound", `ns does not exist: ${fullName}`, { kind: "NOT_FOUND" });
}

function beingRemoved(name: string): Error {
  return mqlError("NamespaceNotFound", `Bucket '${name}' is being removed`, {
    kind: "NOT_FOUND",
    details: { bucket: name, isRemoved: true },
  });
}

/**
 * Generates ObjectIds as drivers do: a timestamp in seconds, five random bytes and a
 * counter. Ids are unique because the random bytes change with each start and the timestamp never
 * decreases.
 */
class ObjectIdGenerator {
  readonly #clock: Clock;
  readonly #random: Random;
  /** The five random bytes in hexadecimal, chosen when the first id is generated. */
  #process: string | undefined;
  #counter = 0;
  #second = 0;

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock;
    this.#random = random;
  }

  next(): ObjectId {
    if (this.#process === undefined) {
      this.#process = Buffer.from(this.#random.bytes(5)).toString("hex");
      this.#counter = this.#random.below(COUNTER_MAX);
    }
    this.#counter = (this.#counter + 1) % COUNTER_MAX;
    this.#second = Math.max(this.#second, Math.floor(this.#clock.now() / 1000));
    const time = hex(this.#second % 2 ** 32, 8);
    const counter = hex(this.#counter, 6);
    return new ObjectId(time + this.#process + counter);
  }
}

const COUNTER_MAX = 2 ** 24;

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}
