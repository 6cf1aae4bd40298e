/** Measures the steps of writes of documents without a clock. */
import type { TestContext } from "node:test";
import { BucketWriter } from "../../src/models/documents/bucket-writer.ts";

/** Returns a list that receives BucketWriter.load for each step that finishes from now on. */
export function recordWriterLoads(t: TestContext): readonly number[] {
  const loads: number[] = [];
  const { finish } = BucketWriter.prototype;
  t.mock.method(BucketWriter.prototype, "finish", function (this: BucketWriter) {
    loads.push(this.load);
    finish.call(this);
  });
  return loads;
}
