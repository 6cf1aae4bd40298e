/** Lets tests check how finely long work is divided, without measuring time. */
import type { Steps } from "../../src/base/steps.ts";

export function runCountingSteps<T>(work: Steps<T>): {
  readonly result: T;
  readonly steps: number;
} {
  for (let steps = 1; ; steps++) {
    const step = work.next();
    if (step.done === true) return { result: step.value, steps };
  }
}
