/** The parts of the catalog and the index that the ingester uses. A draft has its own (../drafts/). */
import type { Catalog } from "../catalog/catalog.ts";
import type { SeriesIndex } from "../index/series-index.ts";

export type IngestCatalog = Pick<
  Catalog,
  "generation" | "measurement" | "ensureMeasurement" | "createField" | "setFieldType"
>;

export type IngestIndex = Pick<SeriesIndex, "generation" | "lookUp" | "create" | "flush">;

/** A draft's new series have ids above this one until the commit. They are small integers for V8. */
export const PROVISIONAL_ID_BASE = 2 ** 31 - 2 ** 26;
