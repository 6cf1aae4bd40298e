import assert from "node:assert/strict";
import { test } from "node:test";
import { findHealthAlerts, healthHeadline } from "../overview/health-alerts.ts";
import { formatCatchUpTime, explainBacklog } from "./diagnosis.ts";
import type { DiagnosisInput, GroupRates } from "./diagnosis.ts";

const now = Date.UTC(2030, 0, 1, 12);
const member = { id: "m", protocol: "grpc", credits: 5, out: 1 };
const group = {
  paused: false,
  waiting: 599,
  out: 1,
  memberCount: 1,
  members: [member],
  limits: {},
  oldestDueAt: now - 90_000,
};
const pace: GroupRates = { fired: 5, acknowledged: 10, failed: 0, died: 0 };

test("the catch-up time is the backlog divided by the net processing rate", () => {
  const paces = [pace, { ...pace, fired: 25 }, { ...pace, fired: 10 }];
  assert.deepEqual(
    paces.map((each) => formatCatchUpTime(group, each, now)),
    ["2 min", "grows by 15/s", "no progress"],
  );
  assert.equal(formatCatchUpTime({ ...group, oldestDueAt: now - 50 }, undefined, now), "now");
});

test("each cause of a backlog has its own explanation", () => {
  const failing = { ...pace, acknowledged: 0, failed: 1.4 };
  const cases: readonly (readonly [Partial<DiagnosisInput>, RegExp])[] = [
    [{}, /catching up/],
    [{ isTopicPaused: true }, /paused for the whole topic/],
    [{ group: { ...group, memberCount: 0 } }, /^No worker/],
    [{ pace: failing }, /^Every attempt fails, 1.4 per second/],
    [{ pace: failing, error: "Not acknowledged within 30000 ms" }, /too late/],
    [{ group: { ...group, retrying: 599 } }, /next attempt/],
    [{ group: { ...group, limits: { concurrency: 1 } } }, /limits/],
    [{ group: { ...group, members: [{ ...member, credits: 0 }] } }, /too slow/],
    [{ pace: { ...pace, fired: 11 } }, /faster than/],
    [{ group: { ...group, oldestDueAt: now } }, /keeps up/],
  ];
  for (const [change, sentence] of cases) {
    assert.match(
      explainBacklog({ group, pace, now, isTopicPaused: false, error: undefined, ...change }),
      sentence,
    );
  }
});

test("the overview reports lag, failures and full disks, but not resolved problems", () => {
  const error = {
    topic: "t",
    group: "g",
    pattern: "SMTP *",
    count: 3,
    firstAt: now - 9000,
    lastAt: now,
  };
  const all = findHealthAlerts({
    now,
    disk: { freeBytes: 9, totalBytes: 100 },
    backupFailure: "Disk is full",
    nodes: [{ name: "n1", role: "gone" }],
    webhooks: ["running", "stopped: x"].map((status) => ({ topic: "t", group: "w", status })),
    groups: [
      { ...group, topic: "t", group: "g" },
      { ...group, topic: "t", group: "h", oldestDueAt: now - 5 },
    ],
    errors: [error, { ...error, topic: "old", lastAt: now - 7_200_000 }],
    schedules: [
      { topic: "t", name: "s", lastRun: { at: now, outcome: "missed" } },
      { topic: "t", name: "new" },
    ],
  });
  assert.deepEqual(
    all.map(({ kind }) => kind),
    ["Disk", "Backup", "Node", "Webhook", "Late", "Failing", "Schedule"],
  );
  assert.equal(
    all[4]?.text,
    "g on t is 1 min 30 s behind. 599 events wait, 1 worker is connected.",
  );
  assert.deepEqual([all, []].map(healthHeadline), [
    "7 things need attention",
    "Everything is on time",
  ]);
  assert.equal(
    healthHeadline(
      findHealthAlerts({ now, notReady: "Disk is full", groups: [], errors: [], schedules: [] }),
    ),
    "Disk is full",
  );
});

test("the overview names a topic without a group, and the group that stops a schedule", () => {
  const due = { waiting: 500, oldestDueAt: now - 5 };
  const all = findHealthAlerts({
    now,
    topics: [
      { topic: "unserved", groups: 0, ...due },
      { topic: "t", groups: 2, ...due },
      { topic: "not due", groups: 0, waiting: 0 },
    ],
    groups: [
      { topic: "t", group: "old", paused: false, ...due },
      { topic: "t", group: "busy", paused: false, memberCount: 1, ...due },
    ],
    errors: [],
    schedules: [{ topic: "t", name: "s", lastRun: { at: now, outcome: "skipped" } }],
  });
  const remedy = "Start one, or delete the group if it is no longer used.";
  assert.deepEqual(
    all.map(({ text, params }) => [text, params]),
    [
      [
        "500 due events wait on unserved, which has no group. Start a worker.",
        { topic: "unserved" },
      ],
      [`s on t skips runs: group old has no worker. ${remedy}`, { topic: "t", group: "old" }],
    ],
  );
});
