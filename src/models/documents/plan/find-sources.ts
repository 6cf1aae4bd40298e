/**
 * Finds the possible sources of candidate documents for a filter: index scans, and unions for $or.
 */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import type { QueryContext } from "../../../mql/query-context.ts";
import { compiledRulesOfBucket } from "../bucket-rules.ts";
import type { CompiledIndexRules } from "../bucket-rules.ts";
import type { Bucket } from "../bucket.ts";
import { indexAccessPaths, idOrderAccessPath, PATH_WORK } from "./access-path.ts";
import type { AccessPath, QueryRequirements } from "./access-path.ts";
import { commonConditionsOf } from "./common-conditions.ts";
import { collectFilterConditions } from "./conditions.ts";
import type { Disjunction, FieldPathCondition, FilterConditions } from "./conditions.ts";
import { textAndGeoAccessPaths } from "./search-paths.ts";
import { hasSortKeys, allCandidatesMatchFilter, isInSortOrder } from "./source.ts";
import type { CandidateSource } from "./source.ts";

/**
 * The planner tries no more branches after this much work (about 50 ms), because it cannot pause
 * for a filter that is not prepared.
 */
const WORK_MAX = 1_000_000;
/** The maximum number of cursors that a merge keeps open. */
const MERGED_MAX = 200;
/** The maximum number of sources that are compared for one $or branch. */
const BRANCH_SOURCES_MAX = 4;
/** One step plans this many branches. */
const STEP_BRANCHES = 16;

const nothing: CandidateSource = { kind: "union", parts: [] };

export class CandidateSourceFinder {
  readonly #indexes: readonly CompiledIndexRules[];
  readonly #searches: readonly CompiledIndexRules[];
  readonly #context: QueryContext | undefined;
  #stopAt = cpuWorkMeter.done + WORK_MAX;
  #branchCount = 0;

  constructor(bucket: Bucket, context: QueryContext | undefined) {
    this.#indexes = compiledRulesOfBucket(bucket).indexes;
    this.#searches = compiledRulesOfBucket(bucket).searches;
    this.#context = context;
  }

  /** Returns the sources for a query, the most promising first. */
  sourcesOf(wanted: QueryRequirements): readonly CandidateSource[] {
    return finishSteps(this.sourcesInSteps(wanted));
  }

  /** If `own` is given, an access path must use at least one of those conditions. */
  *sourcesInSteps(
    wanted: QueryRequirements,
    own?: readonly FieldPathCondition[],
  ): Steps<readonly CandidateSource[]> {
    const { conditions } = wanted;
    if (conditions.isImpossible) return [nothing];
    const paths = this.#pathsOf(wanted).filter((path) => own === undefined || uses(path, own));
    const kept: AccessPath[] = [];
    for (const path of paths.sort(compareAccessPaths)) {
      if (!kept.some((other) => supersedes(other, path))) kept.push(path);
    }
    const unions: CandidateSource[] = [];
    for (const choice of conditions.choices) {
      // These come first, so that they count toward the limit on work.
      const common = yield* this.#commonSourcesOf(choice, wanted);
      unions.push(...((yield* this.#unionsOf(choice, wanted)) ?? common));
    }
    return [
      ...textAndGeoAccessPaths(this.#searches, wanted).map(sourceOfAccessPath),
      ...unions,
      ...kept.map(sourceOfAccessPath),
    ];
  }

  /** Returns the access paths that exclude at least some documents. */
  #pathsOf(wanted: QueryRequirements): AccessPath[] {
    const { all } = wanted.conditions;
    const paths = all.some(({ path }) => path === "_id") ? [idOrderAccessPath(wanted)] : [];
    for (const rules of this.#indexes) {
      const first = rules.index.fields[0]?.path;
      const isBounded = all.some(({ path }) => path === first);
      // Also consider a sparse or partial index that starts with the sort field, because it
      // excludes documents even without a condition on that field.
      const isSorting = lacksDocuments(rules) && wanted.sort?.[0]?.path === first;
      if (isBounded || isSorting) paths.push(...indexAccessPaths(rules, wanted));
    }
    return paths.filter(({ boundFields, checks, rules }) => {
      return boundFields > 0 || checks.length > 0 || lacksDocuments(rules);
    });
  }

  /**
   * Plans each branch of an $or together with the enclosing conditions. Returns no sources if any
   * branch has no source, and undefined if the work runs out.
   */
  *#unionsOf(
    choice: Disjunction,
    wanted: QueryRequirements,
  ): Steps<readonly CandidateSource[] | undefined> {
    const { branches, element } = choice;
    // Each branch needs an access path, so a long list is certain to run out of work.
    if (branches.length * PATH_WORK > WORK_MAX) return undefined;
    const outer = wanted.conditions;
    const found: (readonly CandidateSource[])[] = [];
    for (const branch of branches) {
      if (++cpuWorkMeter.done > this.#stopAt) return undefined;
      if (++this.#branchCount % STEP_BRANCHES === 0) yield* this.#pause();
      const own = collectFilterConditions(branch, { context: this.#context, element });
      const conditions: FilterConditions = {
        all: [...own.all, ...outer.all],
        choices: own.choices,
        searches: own.searches,
        areAll: own.areAll && outer.areAll && outer.choices.length === 1,
        isImpossible: own.isImpossible,
      };
      const sources = yield* this.sourcesInSteps({ ...wanted, conditions }, own.all);
      if (sources.length === 0) return [];
      if (sources[0] !== nothing) found.push(sources);
    }
    return unionsOf(found);
  }

  /** The work of other requests during a pause must not change the plan. */
  *#pause(): Steps<void> {
    const left = this.#stopAt - cpuWorkMeter.done;
    yield;
    this.#stopAt = cpuWorkMeter.done + left;
  }

  /** Returns the sources for the conditions that all branches of an $or have in common. */
  *#commonSourcesOf(
    choice: Disjunction,
    wanted: QueryRequirements,
  ): Steps<readonly CandidateSource[]> {
    const common = commonConditionsOf(choice);
    if (common.length === 0) return [];
    const all = [...common, ...wanted.conditions.all];
    const conditions = { all, choices: [], searches: [], areAll: false, isImpossible: false };
    return yield* this.sourcesInSteps({ ...wanted, conditions }, common);
  }
}

/**
 * Returns the union of each branch's shortest source. If a different combination can serve the
 * sort, it is returned first.
 */
function unionsOf(branches: readonly (readonly CandidateSource[])[]): readonly CandidateSource[] {
  const shortest: CandidateSource = { kind: "union", parts: branches.map(shortestOf) };
  if (branches.length === 0) return [shortest];
  const areSingle = branches.every((sources) => sources.length === 1);
  const ordered = branches.map((sources) => sources.find(isInSortOrder));
  if (ordered.every((source) => source !== undefined)) {
    const paths = ordered.flatMap(mergedPaths);
    const merge: CandidateSource = { kind: "merge", paths };
    if (paths.length <= MERGED_MAX) return areSingle ? [merge] : [merge, shortest];
  }
  const isMixed = (sources: readonly CandidateSource[]): boolean => {
    return sources.some(hasSortKeys) && !sources.every(hasSortKeys);
  };
  if (!branches.some(isMixed)) return [shortest];
  const sortable = branches.map((own) => (isMixed(own) ? own.filter(hasSortKeys) : own));
  return [{ kind: "union", parts: sortable.map(shortestOf) }, shortest];
}

function shortestOf(sources: readonly CandidateSource[]): CandidateSource {
  const [first = nothing] = sources;
  const isExact =
    first.kind === "path" && first.path.checks.length === 0 && allCandidatesMatchFilter(first);
  if (sources.length === 1 || isExact) return first;
  return { kind: "shortest", parts: sources.slice(0, BRANCH_SOURCES_MAX) };
}

function mergedPaths(source: CandidateSource): readonly AccessPath[] {
  if (source.kind === "path") return [source.path];
  return source.kind === "merge" ? source.paths : [];
}

/**
 * Converts an access path to a source. Ranges that are each in sort order, as with $in, are merged.
 */
export function sourceOfAccessPath(path: AccessPath): CandidateSource {
  const { ranges, order, rangeOrder } = path;
  if (order !== undefined || rangeOrder === undefined || ranges.length > MERGED_MAX) {
    return { kind: "path", path };
  }
  const paths = ranges.map((range) => ({ ...path, ranges: [range], order: rangeOrder }));
  return { kind: "merge", paths };
}

/** Paths with more single values, then with more conditions, then with fewer fields come first. */
export function compareAccessPaths(a: AccessPath, b: AccessPath): number {
  return (
    b.pointFields - a.pointFields ||
    b.boundFields - a.boundFields ||
    b.checked.length - a.checked.length ||
    servesSort(b) - servesSort(a) ||
    a.fields.length - b.fields.length
  );
}

function servesSort({ order, rangeOrder, sortParts }: AccessPath): number {
  return [order, rangeOrder, sortParts].filter((each) => each !== undefined).length;
}

/** Returns whether the access path depends on any of the conditions of an $or branch. */
function uses({ fields, rules }: AccessPath, conditions: readonly FieldPathCondition[]): boolean {
  if (conditions.some(({ path }) => fields.some((field) => field.path === path))) return true;
  // The conditions may be the reason why a sparse or partial index is usable.
  return lacksDocuments(rules) && conditions.length > 0;
}

function lacksDocuments(rules: CompiledIndexRules | undefined): boolean {
  return rules !== undefined && (rules.index.isSparse || rules.index.partialFilter !== undefined);
}

/**
 * Returns whether `path` yields a subset of the candidates of `other` and sorts at least as well.
 */
function supersedes(path: AccessPath, other: AccessPath): boolean {
  if (lacksDocuments(other.rules) || servesSort(other) > servesSort(path)) return false;
  // An index with truncated keys supersedes no other, because its ranges are wider than its
  // conditions.
  if (path.rules?.index.hasLongKeys === true) return false;
  return (
    [...other.bounding, ...other.checked].every((each) => path.bounding.includes(each)) &&
    other.checks.every(({ test }) => test === undefined)
  );
}
