/** Creates, changes, renames and drops buckets. */
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { areEqual } from "../../bson/compare.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import { nearNotAllowedError } from "../../mql/filter/search-indexes.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { listTopicBindings, deleteTopicBinding } from "../../models/documents/bindings.ts";
import type { Bucket, BucketSettings } from "../../models/documents/bucket.ts";
import { defaultBucketSettings } from "../../models/documents/catalog.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { readInSlices } from "../sessions/sliced-read.ts";
import { bucketNotFoundError } from "./bucket-manager.ts";
import type { BucketManager } from "./bucket-manager.ts";
import type { BucketInfo, BucketOptions, MaybePromise } from "./documents-api.ts";
import { andThen } from "./maybe-promise.ts";
import { tryInOwnTransaction } from "./own-transaction.ts";
import type { OwnTransactionDependencies } from "./own-transaction.ts";
import { notSupportedOnViewError, viewDefinitionOf } from "./view-definition.ts";
import type { ViewDefinition } from "./view-definition.ts";
import { checkViewDefinition } from "./views.ts";

/** Dropping this many buckets takes a few time slices. */
const FEW_BUCKETS_MAX = 256;
/** One operation of a purge drops at most this many buckets of each namespace. */
const PURGED_BUCKETS_MAX = 64;

export class BucketDefinitionService {
  readonly #buckets: BucketManager;
  readonly #deps: OwnTransactionDependencies;

  constructor(buckets: BucketManager, deps: OwnTransactionDependencies) {
    this.#deps = deps;
    this.#buckets = buckets;
  }

  /** Throws NamespaceExists if the bucket already exists with different options. */
  createBucket(context: SessionCallContext, name: string, options: BucketOptions = {}): void {
    const settings = settingsOf(options);
    const namespace = this.#buckets.namespaceToWrite(context);
    const view = viewDefinitionOf(settings);
    context.write((tx) => {
      const bucket = this.#buckets.findAny(tx, namespace, name);
      if (bucket === undefined) {
        if (view !== undefined) this.#checkView(tx, { namespace, name }, view);
        this.#buckets.create(tx, namespace, { name, settings });
        return;
      }
      if (areSame(bucket.settings, settings)) return;
      const text = `namespace ${namespace.name}.${name} already exists, but with different options`;
      throw mqlError("NamespaceExists", text, { kind: "ALREADY_EXISTS" });
    });
  }

  #checkView(
    view: ReadView,
    { namespace, name }: { readonly namespace: SessionNamespace; readonly name: string },
    definition: ViewDefinition,
  ): void {
    const dependsOnView = (on: string): boolean => {
      for (let sourceName: string | undefined = on; sourceName !== undefined;) {
        if (sourceName === name) return true;
        const bucket = this.#buckets.findAny(view, namespace, sourceName);
        sourceName = bucket && viewDefinitionOf(bucket.settings)?.viewOn;
      }
      return false;
    };
    checkViewDefinition(definition, {
      fullName: `${namespace.name}.${name}`,
      isBehind: dependsOnView,
    });
  }

  listBuckets(context: SessionCallContext): readonly BucketInfo[] {
    const namespace = this.#buckets.namespaceOf(context);
    if (namespace === undefined) return [];
    return Array.from(this.#buckets.catalog.list(context.view(), namespace.id), infoOf);
  }

  /** Works like listBuckets(), and returns a promise if it needs more than one time slice. */
  listBucketsInSlices(context: SessionCallContext): MaybePromise<readonly BucketInfo[]> {
    const namespace = this.#buckets.namespaceOf(context);
    if (namespace === undefined) return [];
    return readInSlices(context, this.#deps.clock, (view) => {
      return this.#buckets.catalog.listInSteps(view, namespace.id, infoOf);
    });
  }

  findBucket(context: SessionCallContext, name: string): BucketInfo | undefined {
    const namespace = this.#buckets.namespaceOf(context);
    const { catalog } = this.#buckets;
    const bucket = namespace && catalog.find(context.view(), namespace.id, name);
    return bucket && infoOf(bucket);
  }

  /** Changes the validator, its level and its action. */
  changeBucket(context: SessionCallContext, name: string, options: BucketOptions): void {
    const given = Object.entries(options).filter(([, value]) => value !== undefined);
    this.#write(context, name, (tx, bucket) => {
      if (viewDefinitionOf(bucket.settings) !== undefined)
        throw notSupportedOnViewError(`${context.namespaceName}.${name}`);
      const now = { ...bucket.settings, ...Object.fromEntries(given) };
      const settings = settingsOf(now);
      this.#buckets.catalog.save(tx, { ...bucket, settings });
      const target = { namespace: context.namespace, bucket };
      this.#buckets.recordDefinitionChange(tx, target, {
        kind: "modify",
        was: {},
        is: { settings },
      });
    });
  }

  /** Deletes a bucket and its indexes immediately. Returns false if the bucket did not exist. */
  dropBucket(context: SessionCallContext, name: string): boolean {
    const namespace = this.#buckets.namespaceOf(context);
    if (namespace === undefined) return false;
    return context.write((tx) => {
      const bucket = this.#buckets.catalog.find(tx, namespace.id, name);
      if (bucket === undefined) return false;
      this.#buckets.drop(tx, namespace, bucket);
      return true;
    });
  }

  /**
   * Marks a bucket as removed, so that only purgeBucket() accepts it. Throws NamespaceNotFound if
   * it does not exist.
   */
  removeBucket(context: SessionCallContext, name: string): void {
    this.#write(context, name, (tx, bucket) => {
      this.#buckets.catalog.save(tx, { ...bucket, isRemoved: true });
    });
  }

  purgeBucket(context: SessionCallContext, name: string): void {
    const namespace = context.namespace;
    context.write((tx) => {
      const bucket = this.#buckets.catalog.find(tx, namespace.id, name);
      if (bucket === undefined) throw bucketNotFoundError(`${namespace.name}.${name}`);
      if (!bucket.isRemoved) throw mqlError("IllegalOperation", `Bucket '${name}' is not removed`);
      this.#buckets.drop(tx, namespace, bucket);
    });
  }

  /**
   * Throws NamespaceNotFound if the bucket does not exist, and NamespaceExists if the target exists
   * and `dropsTarget` is false.
   */
  renameBucket(
    context: SessionCallContext,
    name: string,
    to: { readonly namespace: string; readonly bucket: string; readonly dropsTarget: boolean },
  ): void {
    const target = this.#buckets.namespaceToWrite(context, to.namespace);
    this.#write(context, name, (tx, bucket) => {
      const namespace = { id: bucket.namespaceId, name: context.namespaceName };
      if (viewDefinitionOf(bucket.settings) !== undefined) {
        const text = `cannot rename view: ${namespace.name}.${name}`;
        throw mqlError("CommandNotSupportedOnView", text);
      }
      if (target.id === bucket.namespaceId && to.bucket === name) {
        const text = "Can't rename a collection to itself";
        throw mqlError("IllegalOperation", text);
      }
      const other = this.#buckets.findAny(tx, target, to.bucket);
      if (other !== undefined) {
        if (!to.dropsTarget) {
          throw mqlError("NamespaceExists", "target namespace exists", { kind: "ALREADY_EXISTS" });
        }
        this.#buckets.drop(tx, target, other);
      }
      const destination = { namespace: target, name: to.bucket, dropped: other };
      this.#buckets.rename(tx, { namespace, bucket }, destination);
    });
  }

  /** Drops all buckets of the call's namespace atomically. Returns a promise if there are many. */
  dropAll(context: SessionCallContext): MaybePromise<void> {
    const namespace = this.#buckets.namespaceOf(context);
    if (namespace === undefined) return undefined;
    const drop = (tx: Transaction): Steps<void> => this.#dropAll(tx, context, namespace);
    const atOnce = (): void => context.write((tx) => finishSteps(drop(tx)));
    if (!context.isAutocommit || !this.#hasManyBuckets(namespace)) return atOnce();
    const dropped = tryInOwnTransaction(this.#deps, context, async (transaction, pause) => {
      const steps = drop(transaction);
      while (runSlice(steps, this.#deps.clock).done !== true) await pause();
      // No bucket is left at the commit, because one that is created meanwhile is a conflict.
      transaction.atCommit((tx) => this.#buckets.router?.droppingAll(tx, namespace.id), 0);
    });
    return dropped.then((result) => (result ? undefined : andThen(context.room(), atOnce)));
  }

  #hasManyBuckets({ id }: SessionNamespace): boolean {
    let count = 0;
    for (const _ of this.#buckets.catalog.list(this.#deps.shard.tip, id))
      if (++count > FEW_BUCKETS_MAX) return true;
    return false;
  }

  *#dropAll(
    tx: Transaction,
    context: SessionCallContext,
    namespace: SessionNamespace,
  ): Steps<void> {
    // The namespace may be moved or removed during a pause.
    context.namespaces.check(tx, namespace);
    yield* this.#buckets.dropAll(tx, namespace);
  }

  /**
   * Deletes the bindings and some buckets of a namespace that is being purged. Returns false if
   * buckets may remain.
   */
  purgeNamespace(tx: Transaction, namespaceId: number): boolean {
    const { catalog } = this.#buckets;
    const buckets: Bucket[] = [];
    for (const bucket of catalog.list(tx, namespaceId))
      if (buckets.push(bucket) === PURGED_BUCKETS_MAX) break;
    for (const bucket of buckets) catalog.drop(tx, bucket);
    for (const { name } of listTopicBindings(tx, namespaceId))
      deleteTopicBinding(tx, namespaceId, name);
    return buckets.length < PURGED_BUCKETS_MAX;
  }

  #write(
    context: SessionCallContext,
    name: string,
    work: (tx: Transaction, bucket: Bucket) => void,
  ): void {
    const namespace = this.#buckets.namespaceOf(context);
    const fullName = `${context.namespaceName}.${name}`;
    context.write((tx) => {
      const bucket = namespace && this.#buckets.findAny(tx, namespace, name);
      if (bucket === undefined) throw bucketNotFoundError(fullName);
      work(tx, bucket);
    });
  }
}

function settingsOf(options: BucketOptions): BucketSettings {
  const { validator, collation } = options;
  if (validator !== undefined) {
    const filter = compileFilter(validator, { now: 0, isDefinition: true });
    if (filter.distance !== undefined) throw nearNotAllowedError();
  }
  const { validationLevel = "strict", validationAction = "error", others } = options;
  const collated = collation && makeCollation(collation);
  return {
    ...defaultBucketSettings,
    collation: collated?.options,
    validator: validator?.size === 0 ? undefined : validator,
    validationLevel,
    validationAction,
    others,
  };
}

function areSame(a: BucketSettings, b: BucketSettings): boolean {
  const documents = (settings: BucketSettings): readonly (BsonDocument | undefined)[] => {
    return [settings.collation, settings.validator, settings.others];
  };
  return (
    a.validationLevel === b.validationLevel &&
    a.validationAction === b.validationAction &&
    documents(a).every((each, at) => areEqual(each, documents(b)[at]))
  );
}

function infoOf(bucket: Bucket): BucketInfo {
  const { name, uuid, settings, isRemoved } = bucket;
  return { name, uuid, options: settings, isRemoved, layout: placementOf(bucket) };
}
