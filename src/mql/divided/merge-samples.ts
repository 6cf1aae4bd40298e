/** Combines the random samples of several shards into a random sample of the whole collection. */
import { must } from "../../base/assert.ts";
import type { PausableIterable } from "../steps.ts";

export interface ShardSample {
  /** The shard's sample, in random order. */
  readonly sample: PausableIterable<Buffer>;
  /** The number of documents that the shard has. */
  readonly documents: number;
}

/** Takes each document from a shard with a chance proportional to its remaining documents. */
export function* mergeSamples(
  shards: readonly ShardSample[],
  size: number,
  random: () => number,
): PausableIterable<Buffer> {
  const open = shards.map(({ sample, documents }) => {
    return { steps: sample[Symbol.iterator](), left: documents };
  });
  try {
    for (let taken = 0; taken < size && open.length > 0;) {
      // The counts were read before the samples. A shard keeps a chance until its sample ends, so
      // that concurrent writes do not shorten the result.
      const weights = open.map(({ left }) => Math.max(left, Number.EPSILON));
      let point = random() * weights.reduce((sum, weight) => sum + weight);
      const found = weights.findIndex((weight) => (point -= weight) < 0);
      const at = found < 0 ? open.length - 1 : found;
      const shard = must(open[at]);
      let step = shard.steps.next();
      for (; step.done !== true && step.value === undefined; step = shard.steps.next())
        yield undefined;
      if (step.done === true) open.splice(at, 1);
      else {
        shard.left--;
        taken++;
        yield step.value;
      }
    }
  } finally {
    for (const { steps } of open) steps.return?.();
  }
}
