/**
 * Derives the bounds on each field of an index from the conditions of a filter.
 *
 * With arrays, two conditions may hold for different elements, which have different entries. Their
 * bounds are therefore combined only if an $elemMatch ties them to one element. Otherwise each
 * condition yields an alternative set of bounds.
 */
import type { Key } from "../../../base/key.ts";
import { decodeOrderedKey } from "../../../bson/split-key.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { compileFilterNode } from "../../../mql/filter/compile-filter.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import { countConditions } from "../../../mql/filter/filter-node.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { IndexField } from "../bucket.ts";
import type { FieldPathCondition } from "./conditions.ts";
import { intersectKeyRanges, keyRangesOf, prepareKeyRanges } from "./key-ranges.ts";
import type { IndexFieldTraits, KeyRanges } from "./key-ranges.ts";

/** The maximum number of alternative bounds that are tried for a multikey index. */
const VARIANTS_MAX = 4;
/**
 * The maximum number of conditions that are tested on a key, which cannot pause. More are left to
 * the filter, and cost more than reading the document anyway.
 */
const KEY_CONDITIONS_MAX = 64;

export interface FieldBounds {
  readonly keys: KeyRanges;
  /** The conditions that produced the key ranges. */
  readonly conditions: readonly FieldPathCondition[];
}

/** The bounds on each field of an index. An undefined element allows any key. */
export type IndexBounds = readonly (FieldBounds | undefined)[];

export type CollationRules = Pick<IndexFieldTraits, "collation" | "skipsText">;

/** Returns alternative bounds. Every matching document has an entry within each alternative. */
export function indexBoundsOf(
  fields: readonly IndexField[],
  conditions: readonly FieldPathCondition[],
  text: CollationRules,
): readonly IndexBounds[] {
  const options = fields.map((field) => optionsOf(field, conditions, text));
  if (!fields.some(({ isMultikey }) => isMultikey)) return [options.map(([only]) => only)];
  let variants: readonly IndexBounds[] = [[]];
  for (const [at, own] of options.entries()) {
    variants = variants
      .flatMap((earlier) => {
        const fitting = own.filter((bounds) => fitsWith(earlier, { fields, at, bounds }));
        return (fitting.length === 0 ? [undefined] : fitting).map((bounds) => [...earlier, bounds]);
      })
      .slice(0, VARIANTS_MAX);
  }
  return variants;
}

/** Does the slow part of indexBoundsOf() in steps. */
export function* prepareIndexBounds(
  fields: readonly IndexField[],
  conditions: readonly FieldPathCondition[],
  text: CollationRules,
): Pausable<void> {
  for (const field of fields) {
    for (const { path, node } of conditions) {
      if (path === field.path)
        yield* prepareKeyRanges(node, traitsOf(field, text), field.isDescending);
    }
  }
}

function traitsOf(
  { path, isMultikey }: IndexField,
  { collation, skipsText }: CollationRules,
): IndexFieldTraits {
  return { collation, skipsText, isScalar: !isMultikey, isTopLevel: !path.includes(".") };
}

/** Returns the possible bounds on a field, with equalities first. */
function optionsOf(
  field: IndexField,
  conditions: readonly FieldPathCondition[],
  text: CollationRules,
): readonly FieldBounds[] {
  const { path, isMultikey, arrayDepth } = field;
  const options: FieldBounds[] = [];
  if (isMultikey && /(?:^|\.)\d+(?:\.|$)/.test(path)) return options;
  for (const condition of conditions) {
    if (condition.path !== path) continue;
    const keys = rangesFor(condition, traitsOf(field, text));
    if (keys === undefined) continue;
    const isSame = (other: FieldBounds): boolean => isSameValue(other, condition, arrayDepth);
    const at = isMultikey ? options.findIndex(isSame) : 0;
    const same = options[at];
    if (same === undefined) options.push({ keys, conditions: [condition] });
    else {
      const both = [...same.conditions, condition];
      options[at] = { keys: intersectKeyRanges(same.keys, keys), conditions: both };
    }
  }
  return options.sort((a, b) => Number(b.keys.arePoints) - Number(a.keys.arePoints));
}

/**
 * Returns the key ranges of a condition. They are cached, because a long $in would otherwise be
 * converted again for each index and each $or branch.
 */
function rangesFor(condition: FieldPathCondition, field: IndexFieldTraits): KeyRanges | undefined {
  const { collation, skipsText, isScalar } = field;
  if (collation !== undefined || skipsText === true) return keyRangesOf(condition.node, field);
  if (isScalar === true) return (condition.scalarKeys ??= keyRangesOf(condition.node, field));
  return (condition.elementKeys ??= keyRangesOf(condition.node, field));
}

/**
 * Returns whether the condition tests the same value as the existing bounds. That holds within one
 * $elemMatch, unless the element contains another array on the path.
 */
function isSameValue(
  { conditions }: FieldBounds,
  { path, element }: FieldPathCondition,
  arrayDepth = path.split(".").length,
): boolean {
  if (element === undefined || conditions[0]?.element !== element) return false;
  return arrayDepth <= element.path.split(".").length;
}

interface NextField {
  readonly fields: readonly IndexField[];
  readonly at: number;
  readonly bounds: FieldBounds;
}

/** Returns whether `bounds` apply to the same entry as the bounds on the preceding fields. */
function fitsWith(earlier: IndexBounds, { fields, at, bounds }: NextField): boolean {
  const [own] = bounds.conditions;
  if (own === undefined || fields[at]?.isMultikey !== true) return true;
  return earlier.every((other, otherAt) => {
    const [condition] = other?.conditions ?? [];
    if (condition === undefined || fields[otherAt]?.isMultikey !== true) return true;
    const shared = sharedPath(condition.path, own.path);
    return shared === "" || (own.element === condition.element && own.element?.path === shared);
  });
}

function sharedPath(a: string, b: string): string {
  const names = b.split(".");
  const differing = a.split(".").findIndex((name, at) => name !== names[at]);
  return differing < 0 ? a : names.slice(0, differing).join(".");
}

/**
 * Returns a predicate on keys for conditions that ranges cannot express, such as a regular
 * expression. The predicate accepts keys that it cannot decode. The field must have no arrays and
 * no collation.
 */
export function compileIndexKeyPredicate(
  conditions: readonly FieldPathCondition[],
): ((key: Key) => boolean) | undefined {
  const filters = conditions
    .map(({ node }) => node)
    .filter(needsValue)
    .filter(ignoresType);
  if (filters.length === 0) return undefined;
  if (countConditions({ kind: "and", filters }) > KEY_CONDITIONS_MAX) return () => true;
  let filter: Filter | undefined;
  return (key) => {
    const value = decodeOrderedKey(key);
    if (value === undefined) return true;
    filter ??= compileFilterNode(renamed({ kind: "and", filters }), { now: 0 });
    return filter.matches(encodeDocument(new Map([["value", value]])));
  };
}

function needsValue(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.some(needsValue);
  if (node.kind === "not") return needsValue(node.filter);
  if (node.kind === "in") return node.regexes.length > 0;
  return node.kind === "regex" || node.kind === "mod" || node.kind === "bits";
}

/**
 * Returns whether the node is free of $type and $exists. These cannot be tested on a key, which
 * distinguishes neither numeric types nor null from a missing value.
 */
function ignoresType(node: FilterNode): boolean {
  if ("filters" in node) return node.filters.every(ignoresType);
  if (node.kind === "not") return ignoresType(node.filter);
  return node.kind !== "type" && node.kind !== "exists";
}

function renamed(node: FilterNode): FilterNode {
  if ("filters" in node) return { ...node, filters: node.filters.map(renamed) };
  if (node.kind === "not") return { ...node, filter: renamed(node.filter) };
  return "path" in node ? { ...node, path: "value" } : node;
}
