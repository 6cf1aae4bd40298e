/** Measures how many deleted rows the scans of a test step over between two pauses. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Key } from "../../src/base/key.ts";
import type { Steps } from "../../src/base/steps.ts";
import { LayeredView } from "../../src/store/layered-view.ts";
import { SCAN_TOMBSTONES_MAX } from "../../src/store/tombstone-limited-scan.ts";
import { TombstoneSkipRanges } from "../../src/store/tombstone-skip-ranges.ts";

/** More deleted rows than a scan may step over without a pause. */
export const MANY_DELETED = 2.5 * SCAN_TOMBSTONES_MAX;

export class DeletedRowMeter {
  readonly #passed = new Set<Key>();
  #most = 0;

  /** Create the meter before the deletions. It makes every scan the first one over them. */
  constructor(t: TestContext) {
    t.mock.method(TombstoneSkipRanges.prototype, "add", () => {});
    const { range } = LayeredView.prototype;
    const pass = (key: Key): void => {
      if (this.#passed.size === 0) queueMicrotask(() => this.#passed.clear());
      this.#most = Math.max(this.#most, this.#passed.add(key).size);
    };
    t.after(() => (LayeredView.prototype.range = range));
    LayeredView.prototype.range = function (start, end, options = {}) {
      const stopsAtTombstone = (key: Key): boolean => {
        pass(key);
        return options.stopsAtTombstone?.(key) === true;
      };
      return range.call(this, start, end, { ...options, stopsAtTombstone });
    };
  }

  /** Asserts that a call reaches deleted rows, and awaits something among them. */
  async assertPauses<T>(name: string, call: () => T | Promise<T>): Promise<T> {
    this.#start();
    const result = await call();
    this.#check(name);
    return result;
  }

  /** Asserts that the steps reach deleted rows, and yield among them. */
  assertYields<T>(name: string, steps: Steps<T>): T {
    this.#start();
    for (; ; this.#passed.clear()) {
      const step = steps.next();
      if (step.done !== true) continue;
      this.#check(name);
      return step.value;
    }
  }

  #start(): void {
    this.#passed.clear();
    this.#most = 0;
  }

  #check(name: string): void {
    const isInRange = this.#most >= SCAN_TOMBSTONES_MAX && this.#most < MANY_DELETED;
    assert.ok(isInRange, `${name} stepped over ${this.#most} deleted rows without a pause`);
  }
}
