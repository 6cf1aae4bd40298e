/** The context in which an update is compiled. */
import type { BsonArray } from "../../bson/types.ts";
import type { Filter } from "../filter/filter.ts";
import type { QueryContext } from "../query-context.ts";

export interface UpdateContext extends QueryContext {
  /**
   * The filter that selects the documents. It resolves the positional "$" and supplies the initial
   * fields of an upsert.
   */
  readonly filter: Filter;
  readonly arrayFilters?: BsonArray | undefined;
}
