/** Implements $match, which keeps the documents that match a filter. */
import { isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import type { Filter } from "../../filter/filter.ts";
import { nearNotAllowedError } from "../../filter/search-indexes.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../../large-values.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { tryWithoutYielding, computeInSlices, workBudgetExceeded } from "../../pauses.ts";
import type { PausableIterable } from "../../steps.ts";
import { fieldsReadByFilter, hasNearCondition } from "../filter-fields.ts";
import type { Stage, StageContext } from "../stage.ts";
import { shouldYieldAfterDocument } from "../stage.ts";

export function compileMatch(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    throw mqlError(15959, "the match filter must be an expression in an object");
  }
  // Geo indexes are omitted, so that $near fails as not allowed here instead of failing for a
  // missing index.
  const searchIndexes = { text: context.searchIndexes?.text };
  const filter = compileFilter(argument, { ...context, searchIndexes });
  if (hasNearCondition(filter.node)) throw nearNotAllowedError();
  return {
    fields: fieldsReadByFilter(filter.node, context),
    run: (documents) => filterDocuments(documents, filter),
  };
}

/**
 * Yields the matching documents. Rejected documents also count as work, so a selective filter still
 * yields to the event loop.
 */
export function* filterDocuments<D extends MqlDocument>(
  documents: PausableIterable<D>,
  filter: Filter,
): PausableIterable<D> {
  const { matches } = filter;
  for (const document of documents) {
    if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
    if (document === undefined) continue;
    const bytes = encodeDocumentIfSmall(document) ?? (yield* encodeDocumentInSteps(document));
    const isMatch = tryWithoutYielding(matches, bytes);
    if (isMatch === workBudgetExceeded ? yield* computeInSlices(matches, bytes) : isMatch)
      yield document;
  }
}
