/** The loop shared by stages that turn each input document into one output document. */
import type { MqlDocument } from "../mql-document.ts";
import { tryWithoutYielding, computeInSlices, workBudgetExceeded } from "../pauses.ts";
import type { PausableIterable } from "../steps.ts";
import { shouldYieldAfterDocument } from "./stage.ts";

/**
 * Maps documents while yielding to the event loop. `change` may be interrupted and called again;
 * see pauses.ts.
 */
export function* mapDocuments<D extends MqlDocument, R>(
  documents: PausableIterable<D>,
  change: (document: D) => R,
): PausableIterable<R> {
  for (const document of documents) {
    if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
    if (document === undefined) continue;
    const result = tryWithoutYielding(change, document);
    yield result === workBudgetExceeded ? yield* computeInSlices(change, document) : result;
  }
}
