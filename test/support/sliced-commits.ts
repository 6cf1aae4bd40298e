/** Makes small commits run in time slices, and lets a test act while one is paused. */
import type { TestContext } from "node:test";
import { StepMeter } from "../../src/base/steps.ts";
import { slicedCallLimits } from "../../src/engine/library/sliced-calls.ts";
import { TopicHolds } from "../../src/models/events/topic-holds.ts";
import { Scheduler } from "../../src/ports/scheduler.ts";

export interface SlicedCommits {
  slices: number;
  /** The number of attempts that began, and of those that a commit adopted. */
  attempts: number;
  adopted: number;
  /** The commit stays paused after this slice until `act` has ended. Resolves with its result. */
  afterSlice<T>(slice: number, act: () => T | Promise<T>): Promise<T>;
  restore(): void;
}

/** Makes each item of a metered loop a step, until the returned function is called. */
export function stepEachItem(t: TestContext): () => void {
  const { add } = StepMeter.prototype;
  const restore = () => void (StepMeter.prototype.add = add);
  // A mock would record each call.
  StepMeter.prototype.add = () => true;
  t.after(restore);
  return restore;
}

export function sliceCommits(t: TestContext, sliceStepsMax = 1): SlicedCommits {
  const before = { ...slicedCallLimits };
  Object.assign(slicedCallLimits, { stepsMin: 1, stepsMax: 1, sliceStepsMax });
  const acts = new Map<number, () => Promise<unknown>>();
  const attempts = new WeakSet<object>();
  let due: (() => Promise<unknown>) | undefined;
  const commits: SlicedCommits = {
    slices: 0,
    attempts: 0,
    adopted: 0,
    afterSlice: (slice, act) =>
      new Promise((resolve, reject) => {
        acts.set(slice, () => Promise.resolve().then(act).then(resolve, reject));
      }),
    restore: () => void Object.assign(slicedCallLimits, before),
  };
  t.after(commits.restore);
  const { during, adopted } = TopicHolds.prototype;
  t.mock.method(
    TopicHolds.prototype,
    "during",
    function (this: TopicHolds, ...args: Parameters<typeof during>) {
      if (!attempts.has(args[0])) commits.attempts++;
      attempts.add(args[0]);
      const hasMore = during.apply(this, args);
      due = acts.get(++commits.slices);
      return hasMore;
    },
  );
  t.mock.method(
    TopicHolds.prototype,
    "adopted",
    function (this: TopicHolds, ...args: Parameters<typeof adopted>) {
      adopted.apply(this, args);
      commits.adopted++;
    },
  );
  const { join } = Scheduler.prototype;
  t.mock.method(Scheduler.prototype, "join", function (this: Scheduler) {
    const [act, nextSlice] = [due, join.call(this)];
    due = undefined;
    return act === undefined ? nextSlice : () => act().then(nextSlice);
  });
  return commits;
}
