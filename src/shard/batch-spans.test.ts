import assert from "node:assert/strict";
import { test } from "node:test";
import { hrTimeToMilliseconds as ms } from "@opentelemetry/core";
import { spanErrorType, RecordedSpans } from "../../test/support/recorded-spans.ts";
import { bytes, openTestShard } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { activeRecordingSpan } from "../ports/tracing.ts";
import { APPEND_SPANS_PER_PARENT_MAX } from "./batch-spans.ts";
import type { Shard } from "./shard.ts";

function write(shard: Shard): Promise<void> {
  return shard.execute((tx) => tx.put("k", bytes("v")));
}

for (const groupCommit of [true, false]) {
  test(`each request in a record gets append and sync spans; grouped: ${groupCommit}`, async (t) => {
    const spans = new RecordedSpans(t);
    const { shard } = await openTestShard({ groupCommit });
    const names = ["a", "b", "c"];
    const requests = await Promise.all(names.map((name) => spans.around(name, () => write(shard))));
    assert.deepEqual(
      requests.map((request) => spans.tree(request)),
      names.map((name) => `${name}(log append(log sync))`),
    );
    const appends = requests.flatMap((request) => spans.children(request));
    assert.deepEqual(
      appends.map(({ attributes }) => Object.values(attributes).join(" of ")),
      groupCommit ? ["1 of 3", "1 of 3", "1 of 3"] : ["1 of 1", "2 of 1", "3 of 1"],
    );
    for (const parent of [...requests, ...appends]) {
      const [child = assert.fail("No child")] = spans.children(parent);
      assert.ok(ms(parent.startTime) <= ms(child.startTime), child.name);
      assert.ok(ms(child.endTime) <= ms(parent.endTime), child.name);
    }
  });
}

test("a lost record is an error in the trace of every request that waits for it", async (t) => {
  const spans = new RecordedSpans(t);
  const { shard, log } = await openTestShard();
  log.failNext(new CronosError("IO", "Disk is gone"));
  const request = await spans.around("a", () => assert.rejects(write(shard)));
  assert.equal(spans.tree(request), "a(log append)");
  assert.deepEqual(spans.children(request).map(spanErrorType), ["IO"]);
});

test("a span gets one child span per record, up to a limit", async (t) => {
  const spans = new RecordedSpans(t);
  const { shard } = await openTestShard();
  const twice = await spans.around("a", () => Promise.all([write(shard), write(shard)]));
  assert.equal(spans.children(twice).length, 1);
  const stream = await spans.around("b", async () => {
    for (let n = 0; n <= APPEND_SPANS_PER_PARENT_MAX; n++) await write(shard);
  });
  assert.equal(spans.children(stream).length, APPEND_SPANS_PER_PARENT_MAX);
});

test("work that follows a commit is not traced as part of the request that wrote it", async (t) => {
  const spans = new RecordedSpans(t);
  const { shard } = await openTestShard({ groupCommit: false });
  const seen: unknown[] = [];
  await spans.around("a", () =>
    shard.execute((tx) => {
      tx.put("k", bytes("v"));
      tx.onDurable(() => seen.push(activeRecordingSpan()));
    }),
  );
  await write(shard);
  assert.deepEqual(seen, [undefined]);
  assert.equal(spans.all.length, 3);
});
