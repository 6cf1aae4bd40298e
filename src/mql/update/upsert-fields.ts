/**
 * Derives the initial fields of an upserted document from the equality conditions of its filter.
 */
import { finishSteps } from "../../base/steps.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { mqlError } from "../mql-error.ts";
import { applyUpdateTree } from "./apply-tree.ts";
import { checkNestingDepth } from "./check-document.ts";
import { createSetModifier } from "./operators/set.ts";
import { PatchedDocument } from "./patched-document.ts";
import { splitPath, UpdateTreeBuilder } from "./update-tree.ts";
import { compareUtf8 } from "../../bson/compare.ts";

const topLevelName = /^[^$.][^.]*$/;

/** Returns the initial document to which the update is applied when an upsert inserts. */
export function documentFromFilter(filter: FilterNode): Buffer {
  const document = PatchedDocument.empty();
  for (const [path, value] of equalitiesOf(filter)) {
    const encoded = encodeValue(value);
    // No other path leads into such a field, and its name cannot be invalid, so it needs no tree.
    if (topLevelName.test(path)) {
      checkNestingDepth(encoded, 1);
      document.add(path, encoded);
      continue;
    }
    const tree = new UpdateTreeBuilder(new Map());
    tree.add(path, splitPath(path), { kind: "modify", modifier: createSetModifier(encoded) });
    finishSteps(
      applyUpdateTree(tree.finish(), document, { isInsert: true, position: () => undefined }),
    );
  }
  return document.encode();
}

/** Throws if the filter contains $expr, which is not allowed in an upsert. */
export function checkUpsertFilter(filter: FilterNode): void {
  if ("filters" in filter) filter.filters.forEach(checkUpsertFilter);
  else if ("filter" in filter) checkUpsertFilter(filter.filter);
  else if (filter.kind === "expression") {
    const text = "$expr is not allowed in the query predicate for an upsert";
    throw mqlError("QueryFeatureNotAllowed", text);
  }
}

/**
 * Returns the _id that the filter specifies, for a replacement upsert. Throws if the filter
 * specifies a subfield of _id.
 */
export function idFromFilter(filter: FilterNode): BsonValue | undefined {
  const equalities = equalitiesOf(filter, (path) => path === "_id" || path.startsWith("_id."));
  for (const path of equalities.keys()) {
    if (path === "_id") continue;
    const message = `field at '_id' must be exactly specified, field at sub-path '${path}'found`;
    throw mqlError(111, message);
  }
  return equalities.get("_id");
}

/** Returns the equality conditions of a filter, sorted by path. */
function equalitiesOf(
  filter: FilterNode,
  isWanted: (path: string) => boolean = () => true,
): ReadonlyMap<string, BsonValue> {
  const found: [path: string, value: BsonValue][] = [];
  const collect = (node: FilterNode): void => {
    if (node.kind === "expression") {
      throw mqlError(224, "$expr is not allowed in the query predicate for an upsert");
    }
    if (node.kind === "and" || (node.kind === "or" && node.filters.length === 1)) {
      node.filters.forEach(collect);
      return;
    }
    const value = equalityOf(node);
    if (value === undefined || !("path" in node) || !isWanted(node.path)) return;
    found.push([node.path, value]);
  };
  collect(filter);
  if (found.length <= 1) return new Map(found);
  const equalities = new Map<string, BsonValue>();
  for (const [path, value] of found.sort(([a], [b]) => compareUtf8(a, b))) {
    refuseTwice(equalities, path);
    equalities.set(path, value);
  }
  return equalities;
}

/** Returns the single value that a condition allows, or undefined if it is not an equality. */
function equalityOf(node: FilterNode): BsonValue | undefined {
  if (node.kind === "compare") return node.operator === "eq" ? node.value : undefined;
  if (node.kind !== "in" || node.regexes.length > 0) return undefined;
  return node.values.length === 1 ? node.values[0] : undefined;
}

function refuseTwice(equalities: ReadonlyMap<string, BsonValue>, path: string): void {
  const parts = path.split(".");
  for (let length = parts.length; length > 0; length--) {
    const above = parts.slice(0, length).join(".");
    if (!equalities.has(above)) continue;
    const state =
      above === path
        ? `path '${path}' is matched twice`
        : `both paths '${path}' and '${above}' are matched`;
    throw mqlError("NotSingleValueField", `cannot infer query fields to set, ${state}`);
  }
}
