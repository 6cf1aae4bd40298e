/**
 * Derives conditions on single paths from an $or that is too long to plan branch by branch.
 * {$or: [{a: 1, b: 1}, {a: 2, b: 2}]} implies {$or: [{a: 1}, {a: 2}]}, which is one index scan.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { Disjunction, FieldPathCondition } from "./conditions.ts";

/** The planner has enough work for the branches of a shorter list. */
const BRANCHES_MIN = 200;
/** The number of the first branch's paths that are tried. */
const PATHS_MAX = 4;

type Comparison = Extract<FilterNode, { kind: "compare" | "in" }>;
type Implied = Pick<FieldPathCondition, "path" | "node">;

/** Key ranges are cached by node, so each planning of a request must get the same nodes. */
const known = new WeakMap<readonly FilterNode[], readonly Implied[]>();

/** Returns a condition for each path that all branches compare. */
export function commonConditionsOf({ branches, element }: Disjunction): FieldPathCondition[] {
  if (branches.length < BRANCHES_MIN || element !== undefined) return [];
  const implied = getOrCreate(known, branches, () => impliedBy(branches));
  return implied.map(({ path, node }) => ({ path, node, element }));
}

function impliedBy(branches: readonly FilterNode[]): readonly Implied[] {
  const comparisons = branches.map(comparisonsOf);
  const paths = [...new Set(comparisons[0]?.map(({ path }) => path))].slice(0, PATHS_MAX);
  countCpuWork(branches.length * paths.length);
  return paths.flatMap((path) => {
    const filters = comparisons.flatMap((all) => all.find((each) => each.path === path) ?? []);
    return filters.length === branches.length ? [{ path, node: { kind: "or", filters } }] : [];
  });
}

/** Returns the comparisons that a branch requires. */
function comparisonsOf(node: FilterNode): readonly Comparison[] {
  if (node.kind === "and") return node.filters.flatMap(comparisonsOf);
  return node.kind === "compare" || node.kind === "in" ? [node] : [];
}
