/**
 * Implements $out and $merge. $out fills a temporary bucket and then renames it, so readers see
 * either the old documents or the new ones. $merge writes in batches, like an update of many
 * documents.
 */
import { toCronosError } from "../../base/errors.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { areEqual } from "../../bson/compare.ts";
import { ElementCursor } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import { compileExpression } from "../../mql/expression/compile-expression.ts";
import { topLevelValue, toDecodedDocument } from "../../mql/mql-document.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { computeYieldingIfSlow, workBudgetExceeded } from "../../mql/pauses.ts";
import type { PipelineOutputSpec } from "../../mql/pipeline/pipeline.ts";
import type { QueryContext } from "../../mql/query-context.ts";
import type { Pausable } from "../../mql/steps.ts";
import { compileUpdate } from "../../mql/update/compile-update.ts";
import type { ChangedDocument } from "../../mql/update/update.ts";
import { withIndexBuildOutcome } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { StoredFilters } from "../../models/documents/stored-filters.ts";
import { withIdFirst } from "../../models/documents/bucket-writer.ts";
import type { BucketWriter } from "../../models/documents/bucket-writer.ts";
import { defaultBucketSettings } from "../../models/documents/catalog.ts";
import type { BucketFinder } from "../../models/documents/catalog.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import { beginPreparingWrite, LARGE_DOCUMENT_BYTES, PAUSES_MAX } from "./large-write-preparer.ts";
import type { WritePreparation } from "./large-write-preparer.ts";
import { awaitMultiCommitWrite } from "./multi-commit-write.ts";
import type { DocumentCursor, IdUniquenessCheck } from "./documents-api.ts";
import { collationOf, DocumentQueryExecutor } from "./document-query-executor.ts";
import type { SlicedEntryWriter } from "./sliced-entry-writer.ts";
import { runSyncOrInTimeSlices, runInTimeSlices } from "./slow-values.ts";
import type { TimeSlicedReader } from "./time-sliced-reader.ts";
import type { UpdateDependencies } from "./update-documents.ts";
import { OPERATION_WORK_UNITS_MAX, PausableEvaluator } from "./pausable-evaluator.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** The limits on the number and size of the documents that one operation writes. */
const BATCH_DOCUMENTS = 200;
const BATCH_BYTES = 1024 * 1024;
const DROP_RETRY_MS = 500;

export interface PipelineOutput {
  readonly reader: TimeSlicedReader<Buffer>;
  readonly end: PipelineOutputSpec;
  readonly environment: QueryContext;
  readonly skipsValidator: boolean | undefined;
  readonly newIds?: IdUniquenessCheck | undefined;
  /** The deadline on the monotonic clock, if any. */
  readonly deadline: number | undefined;
}

const noDocuments: DocumentCursor = { isExhausted: true, next: () => [], close: () => {} };

/**
 * Writes the results of a pipeline to its target. In a transaction it throws synchronously, because
 * a synchronous transaction cannot await a rejection.
 */
export function writePipelineOutput(
  deps: UpdateDependencies,
  context: SessionCallContext,
  { reader, end, environment, skipsValidator, deadline, newIds }: PipelineOutput,
): Promise<DocumentCursor> {
  if (!context.isAutocommit) {
    reader.close();
    throw mqlError(
      "OperationNotSupportedInTransaction",
      `${end.stage} cannot be used in a transaction`,
    );
  }
  return deps.shard.longWrites.run(async () => {
    const namespace = deps.buckets.namespaceToWrite(context, end.into.database);
    const target = {
      parts: deps,
      context,
      namespace,
      environment,
      skipsValidator,
      deadline,
      newIds,
    };
    const writer: ResultWriter =
      end.stage === "$out" ? new OutWriter(target, end) : new MergeWriter(target, end);
    try {
      const steps = writeAll(deps, reader, writer);
      await awaitMultiCommitWrite(context, steps, () => writer.hasCommitted === true);
    } catch (error) {
      writer.abort();
      throw error;
    } finally {
      reader.close();
    }
    return noDocuments;
  });
}

interface ResultWriter {
  /** Whether the writer has committed results that abort() cannot undo. */
  readonly hasCommitted?: boolean;
  begin(): void;
  write(documents: readonly Buffer[]): Promise<void>;
  end(): void;
  /** Discards unfinished results after an error. */
  abort(): void;
}

async function writeAll(
  { shard, clock }: UpdateDependencies,
  reader: TimeSlicedReader<Buffer>,
  writer: ResultWriter,
): Promise<void> {
  writer.begin();
  while (!reader.isDone) {
    const part: Buffer[] = [];
    let bytes = 0;
    await reader.read({
      take: (document) => {
        part.push(document);
        bytes += document.length;
        return part.length < BATCH_DOCUMENTS && bytes < BATCH_BYTES ? "more" : "pause";
      },
      clear: () => void (part.length = 0),
    });
    await shard.room();
    if (part.length > 0) await writer.write(part);
    await nextSlice(clock);
    shard.longWrites.checkTime();
  }
  writer.end();
}

interface Target extends Omit<PipelineOutput, "reader" | "end"> {
  readonly parts: UpdateDependencies;
  readonly context: SessionCallContext;
  readonly namespace: SessionNamespace;
}

/** The option that marks a temporary bucket of $out. */
const temporary: BsonDocument = new Map([["temp", true]]);
const temporaryName = "tmp.out.";

/** Drops the temporary buckets that $out left behind when the database stopped. */
export function dropUnfinishedOutBuckets(
  { shard, buckets, warn }: OutCleanupDependencies,
  find: BucketFinder,
): void {
  const isLeft = ({ name, settings }: Bucket): boolean => {
    return name.startsWith(temporaryName) && settings.others?.get("temp") === true;
  };
  const left = find(isLeft);
  if (left.length === 0) return;
  const drop = (tx: Transaction): void => {
    for (const bucket of left) buckets.catalog.drop(tx, bucket);
  };
  shard.execute(drop).catch((error: unknown) => {
    warn(`Unfinished results of $out could not be deleted: ${toCronosError(error).message}`);
  });
}

type OutCleanupDependencies = Pick<UpdateDependencies, "shard" | "buckets"> & {
  readonly warn: (message: string) => void;
};

class OutWriter implements ResultWriter {
  readonly #target: Target;
  readonly #name: string;
  #filled = "";
  #settings = defaultBucketSettings;

  constructor(target: Target, { into }: PipelineOutputSpec) {
    this.#target = target;
    this.#name = into.collection;
  }

  begin(): void {
    const { parts, context, namespace } = this.#target;
    const { buckets } = parts;
    context.write((tx) => {
      const old = buckets.findIn(tx, namespace, this.#name);
      if (old?.placement?.key !== undefined) {
        throw mqlError(28769, `$out cannot replace the divided bucket '${old.name}': use $merge`);
      }
      const name = `${temporaryName}${buckets.catalog.allocateId(tx)}`;
      this.#filled = name;
      this.#settings = old?.settings ?? defaultBucketSettings;
      // Keep the target's other options, so that a capped bucket is also capped while it is filled.
      const others = new Map([...(this.#settings.others ?? []), ...temporary]);
      const settings = { ...this.#settings, others };
      const bucket = buckets.create(tx, namespace, { name, settings });
      // The new bucket is empty and every insert maintains its indexes, so they need no build.
      const indexes = old?.indexes.map((index) => {
        return {
          ...(index.state === "failed" ? index : withIndexBuildOutcome(index, "ready")),
          id: buckets.catalog.allocateId(tx),
        };
      });
      buckets.catalog.save(tx, { ...bucket, indexes: indexes ?? [] });
    });
  }

  async write(given: readonly Buffer[]): Promise<void> {
    const { parts, context } = this.#target;
    const left = given.map((document) => withIdFirst(document, parts.buckets.newId));
    await runSyncOrInTimeSlices(this.#validate(left), parts, this.#target);
    const insertSome = (): number => context.write((tx) => this.#insertSome(tx, left));
    for (;;) {
      const bucket = this.#find(parts.shard.tip);
      const steps = beginPreparingWrite({ bucket, before: undefined, after: left[0] });
      const entries = steps && (await runSyncOrInTimeSlices(steps, parts, this.#target));
      try {
        await entries?.buildDraft(parts.shard);
        await context.room();
        left.splice(0, entries ? entries.withDraft(insertSome) : insertSome());
      } finally {
        entries?.release();
      }
      if (left.length === 0) return;
      await nextSlice(parts.clock);
    }
  }

  /** Returns how many documents it has inserted. Only the first may be large, as it is prepared. */
  #insertSome(tx: Transaction, documents: readonly Buffer[]): number {
    const { parts, namespace, skipsValidator } = this.#target;
    const bucket = this.#find(tx);
    return parts.buckets.write(tx, { namespace, bucket, skipsValidator }, (writer) => {
      for (const [at, document] of documents.entries()) {
        if (at > 0 && (writer.isFull || document.length >= LARGE_DOCUMENT_BYTES)) return at;
        writer.insert(document);
      }
      return documents.length;
    });
  }

  *#validate(documents: readonly Buffer[]): Pausable<void> {
    const { parts, skipsValidator } = this.#target;
    const filters = StoredFilters.of(this.#find(parts.shard.tip), parts.clock, skipsValidator);
    if (filters === undefined) return;
    for (const document of documents)
      yield* computeYieldingIfSlow((each) => filters.prepare(each), document);
  }

  end(): void {
    const { parts, context, namespace } = this.#target;
    const { buckets } = parts;
    context.write((tx) => {
      const old = buckets.findIn(tx, namespace, this.#name);
      if (old !== undefined) buckets.drop(tx, namespace, old);
      const filled = this.#find(tx);
      const bucket = { ...filled, settings: this.#settings };
      buckets.rename(tx, { namespace, bucket }, { namespace, name: this.#name, dropped: old });
    });
  }

  abort(): void {
    this.#dropFilled();
    this.#target.context.seeNewest();
  }

  #dropFilled(): void {
    const { parts, namespace } = this.#target;
    const drop = (tx: Transaction): void => parts.buckets.drop(tx, namespace, this.#find(tx));
    parts.shard.execute(drop).catch((error: unknown) => {
      // Retry if the shard is temporarily refusing writes. After a restart,
      // dropUnfinishedOutBuckets() drops the bucket.
      if (toCronosError(error).kind !== "retry") return;
      parts.clock.after(DROP_RETRY_MS, () => this.#dropFilled());
    });
  }

  #find(view: ReadView): Bucket {
    const { parts, namespace } = this.#target;
    const bucket = parts.buckets.findIn(view, namespace, this.#filled);
    if (bucket === undefined) throw mqlError("NamespaceNotFound", "$out lost its collection");
    return bucket;
  }
}

class MergeWriter implements ResultWriter {
  hasCommitted = false;
  readonly #target: Target;
  readonly #name: string;
  readonly #argument: BsonDocument;
  readonly #on: readonly string[];
  /** Documents are matched under the collation of the unique index, not that of the pipeline. */
  #matching: QueryContext;

  constructor(target: Target, { into, argument }: PipelineOutputSpec) {
    this.#target = target;
    this.#name = into.collection;
    this.#argument = argument;
    this.#matching = target.environment;
    const on = argument.get("on") ?? "_id";
    this.#on = isArray(on) ? (on as readonly string[]) : [on as string];
  }

  begin(): void {
    const { parts, context, namespace, environment } = this.#target;
    const bucket = parts.buckets.findIn(context.view(), namespace, this.#name);
    const spec = this.#collationOfUniqueIndex(bucket);
    this.#matching = { ...environment, collation: spec && collationOf(spec) };
  }

  #collationOfUniqueIndex(bucket: Bucket | undefined): BsonDocument | undefined {
    if (this.#on.length === 1 && this.#on[0] === "_id") return bucket?.settings.collation;
    const index = bucket?.indexes.find((each) => {
      const { isUnique, fields, partialFilter, state, isRebuilding } = each;
      if (!isUnique || partialFilter !== undefined) return false;
      if (state !== "ready" && isRebuilding !== true) return false;
      const paths = fields.map(({ path }) => path);
      return paths.length === this.#on.length && this.#on.every((on) => paths.includes(on));
    });
    if (index !== undefined) return index.collation;
    const text = "Cannot find index to verify that join fields will be unique";
    throw mqlError(51183, text);
  }

  async write(documents: readonly Buffer[]): Promise<void> {
    const { parts, context, deadline, namespace } = this.#target;
    const newId = parts.buckets.localIdGenerator(
      parts.buckets.findIn(parts.shard.tip, namespace, this.#name),
    );
    const left = documents.map((given): Source => {
      const document = withIdFirst(given, newId);
      return { given, document, verdicts: new PausableEvaluator(parts, deadline), pauses: 0 };
    });
    const { locks } = parts.buckets;
    const mergeSome = (): number => locks.write(context, (tx) => this.#mergeSome(tx, left));
    let entries: SlicedEntryWriter | undefined;
    const attempt = (): number => (entries ? entries.withDraft(mergeSome) : mergeSome());
    await this.#target.newIds?.expect(documents);
    await context.interruptions.during(async (checkInterrupt) => {
      const check = (): void => {
        parts.shard.longWrites.checkTime();
        checkInterrupt();
      };
      try {
        for (;;) {
          const merged = await locks.retrying(attempt, deadline);
          this.hasCommitted ||= merged > 0;
          left.splice(0, merged);
          const [next] = left;
          if (next === undefined) return;
          await next.verdicts.finish(check);
          entries =
            next.prepared &&
            (await runInTimeSlices(next.prepared.steps, parts, { check, deadline }));
          await entries?.buildDraft(parts.shard);
          await nextSlice(parts.clock);
          await context.room();
        }
      } finally {
        entries?.release();
      }
    });
  }

  end(): void {}

  abort(): void {}

  /** Merges documents until it must yield to the event loop, and returns how many it has merged. */
  #mergeSome(tx: Transaction, sources: readonly Source[]): number {
    const { parts, namespace, skipsValidator } = this.#target;
    const bucket = parts.buckets.findOrCreate(tx, namespace, this.#name);
    const workMax = cpuWorkMeter.done + OPERATION_WORK_UNITS_MAX;
    return parts.buckets.write(tx, { namespace, bucket, skipsValidator }, (writer) => {
      let count = 0;
      for (const source of sources) {
        if (!this.#merge(tx, source, { bucket, writer })) break;
        count++;
        if (cpuWorkMeter.done > workMax || writer.isFull) break;
      }
      return count;
    });
  }

  /** Merges one document. Returns false if a slow expression or index keys must be computed first. */
  #merge(tx: Transaction, source: Source, { bucket, writer }: Destination): boolean {
    const { skipsValidator } = this.#target;
    const filter = this.#filterFor(source.document);
    const selection = new DocumentQueryExecutor(bucket, { filter, limit: 1 }, this.#matching);
    let old: Buffer | undefined;
    for (const each of selection.documents(tx)) if (each !== undefined) old = each;
    const isSame = (source.prepared?.old ?? noMatch).equals(old ?? noMatch);
    const known = isSame && source.prepared?.bucket === bucket ? source.prepared : undefined;
    // The store may keep its own Buffer object for long, and the prepared keys with it.
    old = known ? known.old : old?.subarray();
    // whenMatched: "fail" is implemented as an insert, which fails with a duplicate key.
    const replaced = this.#argument.get("whenMatched") === "fail" ? undefined : old;
    const filters = StoredFilters.of(bucket, this.#target.parts.clock, skipsValidator);
    const merged =
      known?.merged ??
      source.verdicts.evaluate(
        old ?? noMatch,
        () => {
          const result = old ? this.#matched(old, source, selection) : this.#notMatched(source);
          if (result) filters?.prepare(result.document, replaced);
          return result;
        },
        filters,
      );
    if (merged === workBudgetExceeded) return false;
    if (merged === undefined) return true;
    const steps =
      known || source.pauses === PAUSES_MAX
        ? undefined
        : beginPreparingWrite({ bucket, before: replaced, after: merged.document });
    if (steps !== undefined) {
      source.pauses++;
      source.prepared = { bucket, old, merged, steps };
      return false;
    }
    if (replaced === undefined) {
      writer.insert(merged.document);
      this.#target.newIds?.check(merged.document, topLevelValue(source.given, "_id") === undefined);
    } else writer.replace(replaced, merged.document, merged.description);
    return true;
  }

  #filterFor(document: Buffer): BsonDocument {
    const filter = new Map<string, BsonValue>();
    for (const path of this.#on) {
      const [first = "", ...rest] = path.split(".");
      let value = topLevelValue(document, first);
      for (const name of rest) value = isDocument(value) ? value.get(name) : undefined;
      if (value === undefined || value === null || isArray(value)) {
        const text =
          "$merge write error: 'on' field cannot be missing, null, undefined or an array";
        throw mqlError(51132, text);
      }
      filter.set(path, new Map([["$eq", value]]));
    }
    return filter;
  }

  #notMatched({ document }: Source): Merged {
    const action = this.#argument.get("whenNotMatched") ?? "insert";
    if (action === "insert") return { document };
    if (action !== "fail") return undefined;
    const text = "$merge could not find a matching document in the target collection";
    throw mqlError(13113, `${text} for at least one document in the source collection`);
  }

  #matched(old: Buffer, { given, document }: Source, selection: DocumentQueryExecutor): Merged {
    const action = this.#argument.get("whenMatched") ?? "merge";
    if (action === "keepExisting") return undefined;
    if (action === "fail") return { document };
    const id = topLevelValue(old, "_id") as BsonValue;
    if (isArray(action)) {
      const { environment } = this.#target;
      const own = { ...this.#variables(document), new: toDecodedDocument(document) };
      const variables = new Map([...(environment.variables ?? []), ...Object.entries(own)]);
      const update = compileUpdate(action as BsonArray, {
        ...environment,
        variables,
        filter: selection.filter,
      });
      return update.apply(old);
    }
    const ownId = topLevelValue(given, "_id");
    if (ownId !== undefined && !areEqual(ownId, id)) throw mqlError("ImmutableField", changedId);
    return { document: mergeFields(id, action === "replace" ? [document] : [old, document]) };
  }

  /** Evaluates the stage's `let` variables for one document. */
  #variables(document: Buffer): Readonly<Record<string, BsonValue>> {
    const given = this.#argument.get("let");
    if (!isDocument(given)) return {};
    const values: Record<string, BsonValue> = {};
    for (const [name, expression] of given) {
      const value = compileExpression(expression, this.#target.environment).evaluate(document);
      if (value !== undefined) values[name] = value;
    }
    return values;
  }
}

/** Later documents override the top-level fields of earlier ones. The values are not decoded. */
function mergeFields(id: BsonValue, documents: readonly Buffer[]): Buffer {
  const fields = new Map<string, RawValue>();
  for (const document of documents) {
    const elements = new ElementCursor(document);
    while (elements.next()) fields.set(elements.name, elements.toRawValue());
  }
  fields.delete("_id");
  return buildBsonDocument((writer) => {
    writer.field("_id", id);
    for (const [name, value] of fields) writer.rawField(name, value);
  });
}

const changedId =
  "$merge failed to update the matching document, did you attempt to modify the _id or the shard " +
  "key? :: caused by :: Performing an update on the path '_id' would modify the immutable field " +
  "'_id'";

const noMatch = Buffer.alloc(0);

/** The document to write for one result of the pipeline, or undefined to write nothing. */
type Merged = (Pick<ChangedDocument, "document"> & Partial<ChangedDocument>) | undefined;

interface Destination {
  readonly bucket: Bucket;
  readonly writer: BucketWriter;
}

interface Source {
  /** The document as the pipeline produced it, possibly without an _id. */
  readonly given: Buffer;
  readonly document: Buffer;
  readonly verdicts: PausableEvaluator<Merged>;
  pauses: number;
  /** A large result, which is valid while `bucket` and `old` are. `steps` compute its index keys. */
  prepared?: {
    readonly bucket: Bucket;
    readonly old: Buffer | undefined;
    readonly merged: Merged;
    readonly steps: WritePreparation;
  };
}
