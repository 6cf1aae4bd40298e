/**
 * Evaluates arithmetic and comparisons. Two vectors are matched by a hash join: the side that must
 * be unique is kept in memory, and the other side streams past it. Uniqueness is required per step,
 * so a match group may contain several series that follow each other in time.
 */
import type { CronosError } from "../../base/errors.ts";
import type { BinaryOperation } from "../ast.ts";
import {
  formatLabels,
  groupLabels,
  labelValue,
  METRIC_NAME,
  withLabel,
  withoutLabel,
} from "../labels.ts";
import type { Labels } from "../labels.ts";
import { applyOperator } from "../operators.ts";
import { droppingName, duplicateCheck, rejectingDuplicates } from "./fragments.ts";
import { LabelMap } from "./label-map.ts";
import { evaluationError } from "./scope.ts";
import type { Scope, Sink, StepSeries } from "./scope.ts";

const IMPLICIT_GROUP =
  "multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)";
const AMBIGUOUS_GROUP = "multiple matches for labels: grouping labels must ensure unique matches";

export async function evaluateBinaryOperation(
  node: BinaryOperation,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  if (node.left.type === "vector" && node.right.type === "vector") return join(node, scope, sink);
  const isScalarRight = node.right.type === "scalar";
  const operand = isScalarRight ? node.left : node.right;
  const scalar = await scope.scalar(isScalarRight ? node.right : node.left);
  const emit = node.isFilter ? sink : droppingName(operand, scope, sink);
  await scope.stream(operand, async (output) => {
    const [left, right] = isScalarRight ? [output.values, scalar] : [scalar, output.values];
    await combine(node, scope, { left, right, output });
    if (output.present.includes(1)) await emit(output);
  });
}

/** A filter removes samples from the output. Any other operator overwrites its values. */
function combine(
  node: BinaryOperation,
  scope: Scope,
  columns: { left: Float64Array; right: Float64Array; output: StepSeries },
): Promise<void> | undefined {
  return scope.forSteps((from, to) => {
    const { operator, isFilter } = node;
    const { left, right } = columns;
    const { values, present } = columns.output;
    for (let step = from; step < to; step++) {
      if (present[step] === 0) continue;
      const result = applyOperator(operator, left[step] as number, right[step] as number);
      if (isFilter) present[step] = result;
      else values[step] = result;
    }
  });
}

async function join(node: BinaryOperation, scope: Scope, sink: Sink): Promise<void> {
  const { group, matching } = node;
  const isSwapped = group?.side === "right";
  const unique = new UniqueSide(node, scope);
  await scope.stream(isSwapped ? node.left : node.right, (series) => unique.add(series));
  const checkMatch = duplicateCheck(node, scope, group ? AMBIGUOUS_GROUP : IMPLICIT_GROUP);
  // Results of different match groups can be equal only if the groups differ by the dropped name.
  const emit = matching.names.has(METRIC_NAME) ? rejectingDuplicates(node, scope, sink) : sink;
  const { values, present } = scope.series();
  await scope.stream(isSwapped ? node.right : node.left, async (series) => {
    await unique.checkConflicts(series.present);
    const matched = groupLabels(series.labels, matching);
    for (const partner of unique.membersOf(matched)) {
      const [left, right] = isSwapped ? [partner, series] : [series, partner];
      await scope.forSteps((from, to) => {
        for (let step = from; step < to; step++) {
          present[step] = (left.present[step] as number) & (right.present[step] as number);
        }
      });
      if (!present.includes(1)) continue;
      const output = { labels: resultLabels(node, series.labels, partner.labels), values, present };
      await checkMatch(group ? output : { labels: matched, values, present });
      if (node.isFilter) await scope.copy(left.values, values);
      await combine(node, scope, { left: left.values, right: right.values, output });
      if (present.includes(1)) await emit(output);
    }
  });
}

function resultLabels(node: BinaryOperation, streamed: Labels, partner: Labels): Labels {
  const { keeps, names } = node.matching;
  let labels = node.isFilter ? streamed : withoutLabel(streamed, METRIC_NAME);
  if (node.group === undefined) return labels.filter((label) => names.has(label[0]) === keeps);
  for (const name of node.group.copied) labels = withLabel(labels, name, labelValue(partner, name));
  return labels;
}

interface MatchGroup {
  readonly members: StepSeries[];
  /** The steps at which any member has a sample. It is allocated for the second member. */
  occupied?: Uint8Array;
}

class UniqueSide {
  readonly #node: BinaryOperation;
  readonly #scope: Scope;
  readonly #groups: LabelMap<MatchGroup>;
  readonly #sharedGroups: MatchGroup[] = [];
  /** For each step, 1 plus the index in `#sharedGroups` of a group with two samples, or else 0. */
  #conflicts: Int32Array | undefined;

  constructor(node: BinaryOperation, scope: Scope) {
    this.#node = node;
    this.#scope = scope;
    this.#groups = new LabelMap<MatchGroup>(scope, () => ({ members: [] }));
  }

  async add(series: StepSeries): Promise<void> {
    const scope = this.#scope;
    const group = this.#groups.getOrCreate(groupLabels(series.labels, this.#node.matching));
    const [first] = group.members;
    group.members.push(await scope.retain(series));
    if (first === undefined) return;
    const occupied = (group.occupied ??= await scope.copy(first.present, scope.flags()));
    const number = this.#sharedGroups.push(group);
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (series.present[step] === 0) continue;
        if (occupied[step] === 1) (this.#conflicts ??= scope.integers())[step] = number;
        occupied[step] = 1;
      }
    });
  }

  membersOf(matched: Labels): readonly StepSeries[] {
    return this.#groups.get(matched)?.members ?? [];
  }

  /** A conflict is an error at any step at which the other side has a sample, in whichever group. */
  checkConflicts(present: Uint8Array): Promise<void> | undefined {
    const conflicts = this.#conflicts;
    if (conflicts === undefined) return undefined;
    return this.#scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        const number = conflicts[step] as number;
        if (present[step] === 0 || number === 0) continue;
        throw this.#conflictError(this.#sharedGroups[number - 1] as MatchGroup, step);
      }
    });
  }

  #conflictError({ members }: MatchGroup, step: number): CronosError {
    const pair = members.filter(({ present }) => present[step] === 1).slice(0, 2);
    const group = formatLabels(groupLabels(pair[0]?.labels ?? [], this.#node.matching));
    const side = this.#node.group?.side === "right" ? "left" : "right";
    const series = pair.map(({ labels }) => formatLabels(labels)).sort();
    // Users search for this message, so it has the exact wording of Prometheus.
    return evaluationError(
      this.#node,
      `found duplicate series for the match group ${group} on the ${side} hand-side of the ` +
        `operation: [${series.join(", ")}];many-to-many matching not allowed: ` +
        "matching labels must be unique on one side",
    );
  }
}
