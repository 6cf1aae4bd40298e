import assert from "node:assert/strict";
import { test } from "node:test";
import { readTimeline } from "./timeline-pages.ts";

test("readTimeline() fetches partial pages up to its limit and sums their bins", async () => {
  const names = ["a", "b", "c", "d"];
  const oneTopic: Parameters<typeof readTimeline>[1] = async ({ after = "0" }) => {
    const at = Number(after);
    const counts = { due: [at + 1], waiting: [0], done: [0], dead: [1] };
    return {
      now: 0,
      bins: [{ from: 0, to: 10, due: at + 1, waiting: 0, done: 0, dead: 1 }],
      topics: [{ topic: names[at] ?? "", ...counts, exact: true }],
      next: at + 1 < names.length ? `${at + 1}` : undefined,
      complete: at !== 1,
    };
  };
  const { topics, ...rest } = await readTimeline({ limit: 3 }, oneTopic);
  assert.deepEqual(
    topics.map(({ topic }) => topic),
    ["a", "b", "c"],
  );
  const bins = [{ from: 0, to: 10, due: 6, waiting: 0, done: 0, dead: 3 }];
  assert.deepEqual(rest, { bins, next: "3", complete: false });
  const last = await readTimeline({ limit: 3, after: "3" }, oneTopic);
  assert.deepEqual([last.topics.length, last.next, last.complete], [1, undefined, true]);
});
