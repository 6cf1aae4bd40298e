/**
 * Implements $facet, which runs several pipelines on the same input and combines their results into
 * one document.
 */
import { bsonTypes, isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { BsonWriter } from "../../../bson/write.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../../large-values.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { PausableIterable, Pausable } from "../../steps.ts";
import { checkFieldName } from "../field-path.ts";
import { estimateDocumentMemory, withMemoryTracker } from "../stage-memory.ts";
import type { StageMemoryTracker } from "../stage-memory.ts";
import { SubPipelineRunner } from "../sub-pipeline-runner.ts";
import type { ForeignCollectionReader } from "../pipeline.ts";
import type { Stage, StageContext } from "../stage.ts";
import { shouldYieldAfterDocument, unionOfFields } from "../stage.ts";

interface Facet {
  readonly name: string;
  readonly pipeline: SubPipelineRunner;
}

export function compileFacet(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument) || argument.size === 0) {
    const text = "the $facet specification must be a non-empty object, but found";
    throw mqlError(40169, `${text}: $facet: ${formatValueForError(argument)}`);
  }
  const reads: (ReadonlySet<string> | undefined)[] = [];
  const facets = [...argument].map(([name, stages]): Facet => {
    checkFieldName(name);
    if (name.includes(".")) {
      throw mqlError(
        16412,
        "FieldPath field names may not contain '.'. Consider using $getField or $setField.",
      );
    }
    if (!isArray(stages)) {
      throw mqlError(
        40170,
        `arguments to $facet must be arrays, ${name} is type ${typeNameOfValue(stages)}`,
      );
    }
    const wrong = stages.find((stage) => !isDocument(stage));
    if (wrong !== undefined) {
      const text = `elements of arrays in $facet spec must be non-empty objects, ${name} argument`;
      const found = `${typeNameOfValue(wrong)}: ${formatValueForError(wrong)}`;
      throw mqlError(40171, `${text} contained an element of type ${found}`);
    }
    const pipeline = new SubPipelineRunner(context.compileInner(stages, "$facet"), context);
    reads.push(pipeline.fields);
    return { name, pipeline };
  });
  return {
    fields: unionOfFields(reads),
    isBound: true,
    run: (documents, sources) => {
      return withMemoryTracker("$facet", context, (held) => {
        const runs = facets.map(({ pipeline }) => new FacetRun(pipeline, sources, held));
        return facetted(documents, facets, runs);
      });
    },
  };
}

/** The limits of an input batch, which is fed to one pipeline after another. */
const BATCH_DOCUMENTS = 128;
const BATCH_BYTES = 4 * 1024 * 1024;

function* facetted(
  documents: PausableIterable<MqlDocument>,
  facets: readonly Facet[],
  runs: readonly FacetRun[],
): PausableIterable<MqlDocument> {
  let batch: MqlDocument[] = [];
  let batchBytes = 0;
  try {
    for (const document of documents) {
      if (document === undefined) {
        yield undefined;
        continue;
      }
      batch.push(document);
      batchBytes += estimateDocumentMemory(document);
      if (batch.length < BATCH_DOCUMENTS && batchBytes < BATCH_BYTES) continue;
      for (const run of runs) yield* run.add(batch);
      if (runs.every(({ isDone }) => isDone)) break;
      batch = [];
      batchBytes = 0;
    }
    const writer = new BsonWriter();
    for (const [at, { name }] of facets.entries()) {
      writer.beginArray(name);
      for (const [place, bytes] of (yield* (runs[at] as FacetRun).finish(batch)).entries()) {
        const raw = { bytes, type: bsonTypes.document, at: 0, end: bytes.length };
        writer.rawField(String(place), raw);
        if (shouldYieldAfterDocument(bytes)) yield undefined;
      }
      writer.end();
    }
    yield writer.finish();
  } finally {
    for (const run of runs) run.close();
  }
}

/**
 * Runs a pipeline whose input arrives in batches. When a batch is used up, the input yields
 * undefined, which returns control to $facet.
 */
class FacetRun {
  readonly #steps: Iterator<MqlDocument | undefined>;
  readonly #held: StageMemoryTracker;
  readonly #results: Buffer[] = [];
  #waiting: readonly MqlDocument[] = [];
  #next = 0;
  #isEnded = false;
  #isDone = false;

  constructor(
    pipeline: SubPipelineRunner,
    sources: ForeignCollectionReader,
    held: StageMemoryTracker,
  ) {
    this.#held = held;
    this.#steps = pipeline.runOn(this.#input(), sources)[Symbol.iterator]();
  }

  /** Closes the pipeline's stages, so that they release their memory and files. */
  close(): void {
    this.#steps.return?.();
  }

  /** Whether the pipeline has finished and needs no more input. */
  get isDone(): boolean {
    return this.#isDone;
  }

  *#input(): PausableIterable<MqlDocument> {
    for (;;) {
      while (this.#next < this.#waiting.length) {
        const document = this.#waiting[this.#next++] as MqlDocument;
        if (shouldYieldAfterDocument(document)) yield undefined;
        yield document;
      }
      if (this.#isEnded) return;
      yield undefined;
    }
  }

  *add(documents: readonly MqlDocument[]): Pausable<void> {
    this.#waiting = documents;
    this.#next = 0;
    yield* this.#run(() => this.#next === documents.length);
  }

  *finish(documents: readonly MqlDocument[]): Pausable<readonly Buffer[]> {
    this.#waiting = documents;
    this.#next = 0;
    this.#isEnded = true;
    yield* this.#run(() => false);
    return this.#results;
  }

  /**
   * Collects results until the pipeline ends or `isEnough` returns true, yielding whenever the
   * pipeline yields undefined.
   */
  *#run(isEnough: () => boolean): Pausable<void> {
    while (!this.#isDone && !isEnough()) {
      const { done, value } = this.#steps.next();
      if (done === true) this.#isDone = true;
      else if (value === undefined) yield undefined;
      else {
        const bytes = encodeDocumentIfSmall(value) ?? (yield* encodeDocumentInSteps(value));
        this.#held.add(estimateDocumentMemory(bytes));
        this.#results.push(bytes);
      }
    }
  }
}
