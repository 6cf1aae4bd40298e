/** Implements $match, which keeps the documents that match a filter. */
import { isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import type { Filter } from "../../filter/filter.ts";
import { nearNotAllowed } from "../../filter/search-indexes.ts";
import { bytesIfSmall, encodeInSteps } from "../../large-values.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { attempt, resumed, unfinished } from "../../pauses.ts";
import type { Steps } from "../../steps.ts";
import { fieldsOfFilter, hasNear } from "../filter-fields.ts";
import type { Stage, StageContext } from "../stage.ts";
import { isTurnAfter } from "../stage.ts";

export function compileMatch(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    throw mqlError(15959, "the match filter must be an expression in an object");
  }
  // Geo indexes are omitted, so that $near fails as not allowed here instead of failing for a
  // missing index.
  const searchIndexes = { text: context.searchIndexes?.text };
  const filter = compileFilter(argument, { ...context, searchIndexes });
  if (hasNear(filter.node)) throw nearNotAllowed();
  return {
    fields: fieldsOfFilter(filter.node, context),
    run: (documents) => matching(documents, filter),
  };
}

/**
 * Yields the matching documents. Rejected documents also count as work, so a selective filter still
 * pauses.
 */
export function* matching<D extends MqlDocument>(documents: Steps<D>, filter: Filter): Steps<D> {
  const { matches } = filter;
  for (const document of documents) {
    if (document === undefined || isTurnAfter(document)) yield undefined;
    if (document === undefined) continue;
    const bytes = bytesIfSmall(document) ?? (yield* encodeInSteps(document));
    const isMatch = attempt(matches, bytes);
    if (isMatch === unfinished ? yield* resumed(matches, bytes) : isMatch) yield document;
  }
}
