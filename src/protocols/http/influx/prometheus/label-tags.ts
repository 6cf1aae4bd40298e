/** The part of the metric mapping with which remote write turns labels into tags. */
export { labelNameToTagKey, nameLabel } from "../../../../models/series/catalog/metric-mapping.ts";
