/**
 * Implements $meta in the sorts and projections of find. It provides numbers such as the text
 * score, which are not stored in the document.
 */
import type { BsonValue } from "../bson/types.ts";
import type { Filter } from "./filter/filter.ts";
import { mqlError } from "./mql-error.ts";
import type { QueryContext } from "./query-context.ts";
import { formatValueForError } from "./format-value-for-error.ts";

export interface MetaOperatorContext extends QueryContext {
  /** The query's filter, which provides the $text score and the $near distance. */
  readonly filter?: Filter | undefined;
}

export type MetadataGetter = (document: Buffer) => number;

const shownNames = {
  textScore: "text score",
  geoNearDistance: "$geoNear distance",
  randVal: "random value",
} as const;

export type MetaOperatorKeyword = keyof typeof shownNames;

export function isMetaOperatorKeyword(name: BsonValue): name is MetaOperatorKeyword {
  return typeof name === "string" && Object.hasOwn(shownNames, name);
}

export function createMetadataGetter(
  name: BsonValue,
  { filter, random }: MetaOperatorContext,
): MetadataGetter {
  if (!isMetaOperatorKeyword(name)) {
    const shown = typeof name === "string" ? name : formatValueForError(name);
    throw mqlError(17308, `Unsupported argument to $meta: ${shown}`);
  }
  const distance = filter?.distance;
  const known: Readonly<Record<MetaOperatorKeyword, MetadataGetter | undefined>> = {
    textScore: filter?.textScore,
    geoNearDistance: distance && ((document) => distance(document) ?? Number.POSITIVE_INFINITY),
    randVal: random,
  };
  const meta = known[name];
  if (meta !== undefined) return meta;
  const text = `query requires ${shownNames[name]} metadata, but it is not available`;
  throw mqlError(40218, text);
}
