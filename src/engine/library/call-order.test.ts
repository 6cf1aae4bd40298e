import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../base/steps.ts";
import { sortCalls } from "./call-order.ts";
import type { SortableCall } from "./call-order.ts";

const cases: [calls: string, lists: number[][]][] = [
  [
    "cancel t a, publish t a, cancel t b, publish t b",
    [
      [0, 2],
      [1, 3],
    ],
  ],
  ["cancel t a, publish t b, cancel t b, publish t c", [[0], [1, 3], [2]]],
  ["publish t a, cancel t b c, publish t c", [[0], [1], [2]]],
  ["cancel t a, publish t b, cancel t c b", [[0], [1], [2]]],
  ["publish t a, cancel t b, publish t b", [[0], [1], [2]]],
  ["publish t a, reschedule t b, publish t c", [[0], [1], [2]]],
  ["publish t a, reschedule t pending, publish t c", [[0, 2], [1]]],
  ["publish t pending, reschedule t pending, publish t c", [[0], [1], [2]]],
  ["publish t a, reschedule u b, publish t b", [[0, 2], [1]]],
  ["cancel workflow.w a, startOrSignal workflow.w b, cancel workflow.w c", [[0, 2], [1]]],
  [
    "startOrSignal workflow.w a, cancelRun workflow.w a, startOrSignal workflow.w b",
    [[0], [1], [2]],
  ],
];

for (const [text, expected] of cases) {
  test(`sortCalls() moves only calls that commute: ${text}`, () => {
    const calls = text.split(", ").map((call) => {
      const [kind, topic, ...ids] = call.split(" ");
      return { kind, topic, ids, namespaceId: 0 } as unknown as SortableCall;
    });
    const lists = finishSteps(sortCalls(calls, ({ ids }) => ids[0] === "pending"));
    assert.deepEqual(
      lists.map((list) => list.map((call) => calls.indexOf(call))),
      expected,
    );
  });
}
