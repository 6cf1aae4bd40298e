import assert from "node:assert/strict";
import { test } from "node:test";
import type { EventHistory } from "../../api/schemas.ts";
import { describeHistoryEntry, describeEventState, timelineIntervalsOf } from "./lifecycle.ts";

const life: EventHistory = {
  topic: "t",
  id: "a",
  state: "running",
  dueAt: 1000,
  groups: [
    { group: "audit", state: "acknowledged" },
    { group: "mailer", state: "running", failures: 1, startedAt: 9000 },
  ],
  history: [
    { kind: "acknowledged", group: "audit", attempt: 1, startedAt: 1000, time: 1000 },
    {
      kind: "failed",
      group: "mailer",
      attempt: 1,
      startedAt: 2000,
      time: 3500,
      nextAt: 8000,
      error: "No",
    },
  ],
};

test("an event's timeline is a sequence of waits, attempts and retry delays", () => {
  const lanes = life.groups.map((group) =>
    timelineIntervalsOf(life, group, 12_000).map(({ kind, from, to }) => `${kind} ${from}-${to}`),
  );
  assert.deepEqual(lanes, [
    ["due 1000-1000"],
    ["waiting 1000-2000", "due 2000-3500", "done 3500-8000", "waiting 8000-9000", "due 9000-12000"],
  ]);
});

test("the group with the worst state is described first", () => {
  assert.deepEqual(describeEventState(life, 12_000), [
    "Running on a worker of mailer for 3 s.",
    "Done in audit.",
  ]);
  assert.deepEqual(life.history.map(describeHistoryEntry), [
    "Attempt 1 acknowledged after 0 ms",
    "Attempt 1 failed after 1.5 s: No",
  ]);
  assert.match(describeEventState({ ...life, state: "pending" }, 0).join(), /^Due in 1 s, at /);
});
