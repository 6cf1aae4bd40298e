/** Describes a bucket's text and geo indexes in the form that the query language needs. */
import { toDouble } from "../../bson/arithmetic.ts";
import { isNumeric } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { CoordinateRange } from "../../mql/filter/geo/planar-cell-grid.ts";
import type { GeoIndex, TextAndGeoIndexes } from "../../mql/filter/search-indexes.ts";
import { TextIndex } from "../../mql/filter/text/text-index.ts";
import type { Index } from "./bucket.ts";
import { textWeightsOf, isTextKeyPattern } from "./text-definition.ts";

/**
 * Returns the text and geo indexes that queries may use, excluding hidden indexes and new indexes
 * that are not ready. While an index is being rebuilt, its searches scan the documents.
 */
export function usableTextAndGeoIndexes(indexes: readonly Index[]): TextAndGeoIndexes {
  const usable = indexes.filter(({ isHidden, state, isRebuilding }) => {
    return !isHidden && (state === "ready" || isRebuilding === true);
  });
  const text = usable.find(({ key }) => isTextKeyPattern(key));
  return { text: text && textIndexOf(text), geo: usable.flatMap(geoIndexesOf) };
}

export function textIndexOf({ key, others }: Index): TextIndex {
  const paths = [...key.keys()];
  const weights = Array.from(textWeightsOf(others), ([path, weight]) => {
    return [path, Number(weight)] as const;
  });
  return new TextIndex({
    weights,
    language: String(others?.get("default_language") ?? "english"),
    languageField: String(others?.get("language_override") ?? "language"),
    prefix: paths.slice(0, paths.indexOf("_fts")),
  });
}

export function geoIndexesOf({ key }: Index): readonly GeoIndex[] {
  const fields = [...key];
  const first = fields.findIndex(([, kind]) => kind === "2d" || kind === "2dsphere");
  const prefix = fields.slice(0, Math.max(first, 0)).map(([path]) => path);
  return fields.flatMap(([path, kind]) => {
    return kind === "2d" || kind === "2dsphere" ? [{ path, kind, prefix }] : [];
  });
}

/** Returns the range of coordinates that a 2d index with these options accepts. */
export function coordinateRangeOf2dIndex(others: BsonDocument | undefined): CoordinateRange {
  const bound = (name: string, usual: number): number => {
    const value = others?.get(name);
    return isNumeric(value) ? toDouble(value) : usual;
  };
  return { min: bound("min", -180), max: bound("max", 180) };
}
