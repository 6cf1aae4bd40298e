/**
 * Buffers documents to be read back once in the same order, and spills them to disk if there are
 * many.
 */
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { estimateDocumentMemory } from "../pipeline/stage-memory.ts";
import type { SharedMemoryBudget } from "../query-context.ts";
import type { Pausable } from "../steps.ts";
import { SpillRunReader, SpillRunStore, SpillRunWriter } from "./spill-run-store.ts";

/** The first documents are kept as they are, without packing, until they use this much memory. */
const FIRST_BYTES = 256 * 1024;

export class SpillingDocumentBuffer {
  readonly #store: SpillRunStore;
  readonly #first: MqlDocument[] = [];
  #firstBytes = 0;
  #writer: SpillRunWriter | undefined;

  /** The caller must call close() when done. `stage` names the stage in error messages. */
  constructor(stage: string, memory: SharedMemoryBudget | undefined) {
    this.#store = new SpillRunStore(stage, memory);
  }

  *add(document: MqlDocument): Pausable<void> {
    if (this.#firstBytes < FIRST_BYTES) {
      this.#first.push(document);
      this.#firstBytes += estimateDocumentMemory(document);
      return;
    }
    const bytes = encodeDocumentIfSmall(document) ?? (yield* encodeDocumentInSteps(document));
    (this.#writer ??= new SpillRunWriter(this.#store)).add("", bytes);
  }

  /** Yields all documents in order. Call it after the last add(). */
  *documents(): Iterable<MqlDocument> {
    yield* this.#first;
    if (this.#writer === undefined) return;
    const reader = new SpillRunReader(this.#store, this.#writer.finish());
    while (reader.next()) yield reader.document();
  }

  close(): void {
    this.#store.close();
  }
}
