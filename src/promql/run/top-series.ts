/**
 * Evaluates topk() and bottomk(). Each group has a heap of at most k samples per step, so memory
 * grows with k rather than with the input. Labels break ties, so the result does not depend on the
 * order in which shards deliver their series.
 */
import { must } from "../../base/assert.ts";
import type { Aggregation } from "../ast.ts";
import { compareLabels, groupLabels } from "../labels.ts";
import type { Labels } from "../labels.ts";
import { formatSampleValue } from "../sample-value.ts";
import { LabelMap } from "./label-map.ts";
import { evaluationError, SERIES_WORK, SLICE_WORK } from "./scope.ts";
import type { Scope, Sink, StepSeries, Work } from "./scope.ts";

/** The work of offering a sample to a heap, in samples. */
const HEAP_WORK = 4;
const NO_SLOT = -1;

/** Orders larger values first and NaN last. */
export function compareRanks(a: number, b: number): number {
  if (a > b) return -1;
  if (a < b) return 1;
  return Number(Number.isNaN(a)) - Number(Number.isNaN(b));
}

interface Ranking {
  /** The whole number k at each step. */
  readonly limits: Float64Array;
  readonly limitMax: number;
  /** A score is a value multiplied by this sign, so the largest scores always win. */
  readonly sign: number;
}

export async function evaluateTopSeries(
  node: Aggregation,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const parameter = must(node.parameter);
  const limits = await scope.scalar(parameter);
  let limitMax = 0;
  await scope.forSteps((from, to) => {
    for (let step = from; step < to; step++) {
      const limit = Math.trunc(limits[step] as number);
      if (!(limit < 2 ** 63)) {
        const reason = `Parameter value is ${formatSampleValue(limit)}, expected a number of series`;
        throw evaluationError(parameter, reason);
      }
      limits[step] = limit;
      limitMax = Math.max(limitMax, limit);
    }
  });
  const ranking = { limits, limitMax, sign: node.name === "topk" ? 1 : -1 };
  const groups = new LabelMap(scope, () => new StepHeaps(scope, ranking));
  await scope.stream(node.operand, (series) => {
    return groups.getOrCreate(groupLabels(series.labels, node.grouping)).add(series);
  });
  const output = scope.series();
  for (const [, heaps] of groups.drain()) await heaps.emit(output, sink);
}

/** Entry i of a step's heap is in slot `i * steps + step`. The root is the weakest entry. */
class StepHeaps {
  readonly #scope: Scope;
  readonly #ranking: Ranking;
  readonly #members: Labels[] = [];
  readonly #sizes: Int32Array;
  #scores: Float64Array;
  /** For each slot, the index of its series in `#members`. */
  #owners: Int32Array;

  constructor(scope: Scope, ranking: Ranking) {
    this.#scope = scope;
    this.#ranking = ranking;
    this.#sizes = scope.integers();
    this.#scores = scope.floats();
    this.#owners = scope.integers();
  }

  async add({ labels, values, present }: StepSeries): Promise<void> {
    const { limits, limitMax, sign } = this.#ranking;
    this.#scope.holdLabels(labels);
    const owner = this.#members.push(labels) - 1;
    const capacity = this.#scores.length / this.#sizes.length;
    if (owner >= capacity && capacity < limitMax)
      await this.#grow(Math.min(2 * capacity, limitMax));
    await this.#scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        const score = sign * (values[step] as number);
        const size = this.#sizes[step] as number;
        if (size < (limits[step] as number)) this.#push(step, score, owner);
        else if (size > 0 && this.#compare(score, owner, step) < 0)
          this.#replaceRoot(step, score, owner);
      }
    }, HEAP_WORK);
  }

  /** Emits the series that have won at any step. With a single step, the best comes first. */
  async emit(output: StepSeries, sink: Sink): Promise<void> {
    const scope = this.#scope;
    const steps = this.#sizes.length;
    // The slots of each series form a linked list, so one buffer serves all series.
    const heads = new Map<number, number>();
    const links = scope.integers(this.#owners.length);
    await scope.forSlices(links.length, (from, to) => {
      for (let slot = from; slot < to; slot++) {
        if (slot >= (this.#sizes[slot % steps] as number) * steps) continue;
        const owner = this.#owners[slot] as number;
        links[slot] = heads.get(owner) ?? NO_SLOT;
        heads.set(owner, slot);
      }
    });
    for (const head of await scope.sort([...heads.values()], (a, b) => this.#compareSlots(a, b))) {
      await scope.forSteps((from, to) => output.present.fill(0, from, to));
      await scope.perform(this.#readList(head, links, output));
      await sink({ labels: this.#labelsAt(head), values: output.values, present: output.present });
    }
    for (const array of [links, this.#sizes, this.#scores, this.#owners]) scope.free(array);
  }

  *#readList(head: number, links: Int32Array, { values, present }: StepSeries): Work<void> {
    for (let slot = head, count = 1; slot !== NO_SLOT; slot = links[slot] as number, count++) {
      const step = slot % values.length;
      values[step] = this.#ranking.sign * (this.#scores[slot] as number);
      present[step] = 1;
      if (count % SLICE_WORK === 0) yield SLICE_WORK;
    }
    yield SERIES_WORK;
  }

  async #grow(capacity: number): Promise<void> {
    const scope = this.#scope;
    const previous = [this.#scores, this.#owners];
    this.#scores = await scope.copy(this.#scores, scope.floats(capacity * this.#sizes.length));
    this.#owners = await scope.copy(this.#owners, scope.integers(this.#scores.length));
    for (const array of previous) scope.free(array);
  }

  #push(step: number, score: number, owner: number): void {
    const steps = this.#sizes.length;
    let index = this.#sizes[step] as number;
    this.#sizes[step] = index + 1;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (this.#compare(score, owner, parent * steps + step) < 0) break;
      this.#move(parent * steps + step, index * steps + step);
      index = parent;
    }
    this.#set(index * steps + step, score, owner);
  }

  #replaceRoot(step: number, score: number, owner: number): void {
    const steps = this.#sizes.length;
    const size = this.#sizes[step] as number;
    let index = 0;
    for (let child = 1; child < size; child = 2 * index + 1) {
      const left = child * steps + step;
      if (child + 1 < size && this.#compareSlots(left, left + steps) < 0) child++;
      if (this.#compare(score, owner, child * steps + step) > 0) break;
      this.#move(child * steps + step, index * steps + step);
      index = child;
    }
    this.#set(index * steps + step, score, owner);
  }

  /** Returns a negative number if the sample ranks before the entry in `slot`. */
  #compare(score: number, owner: number, slot: number): number {
    const order = compareRanks(score, this.#scores[slot] as number);
    return order || compareLabels(this.#members[owner] as Labels, this.#labelsAt(slot));
  }

  #compareSlots(a: number, b: number): number {
    return this.#compare(this.#scores[a] as number, this.#owners[a] as number, b);
  }

  #labelsAt(slot: number): Labels {
    return this.#members[this.#owners[slot] as number] as Labels;
  }

  #move(from: number, to: number): void {
    this.#set(to, this.#scores[from] as number, this.#owners[from] as number);
  }

  #set(slot: number, score: number, owner: number): void {
    this.#scores[slot] = score;
    this.#owners[slot] = owner;
  }
}
