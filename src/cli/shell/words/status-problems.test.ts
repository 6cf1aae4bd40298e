import assert from "node:assert/strict";
import { test } from "node:test";
import type { ServerStatus } from "../../../protocols/http/server-control.ts";
import { findStatusProblems } from "./status-problems.ts";

test("findStatusProblems() reports current delays and failures, but not old ones", () => {
  const now = 1e12;
  const group = { topic: "t", paused: false, waiting: 2 };
  const schedule = { topic: "t", cron: "", timeZone: "", runs: 0, nextAt: now - 120_000 };
  const error = { topic: "t", group: "g", count: 3, firstAt: 0 };
  const findings = {
    readiness: { ready: false, reason: "it stops" },
    groups: [59_000, 61_000].map((age) => ({ ...group, group: "g", oldestDueAt: now - age })),
    schedules: [true, false].map((paused) => ({ ...schedule, name: "s", paused })),
    errors: [5000, 4e6].map((age) => ({ ...error, pattern: "SMTP *", lastAt: now - age })),
  };
  assert.deepEqual(findStatusProblems(findings, now), [
    "The server is not ready: it stops",
    "Group g of t is 1m 1s behind, with 2 events: no workers",
    "Schedule s of t is 2m late",
    "3 dead letters in t, the last 5s ago: SMTP *",
  ]);
});

test("a disconnected node and a stopped webhook need attention", () => {
  const nodes = [
    { name: "n1", role: "gone" },
    { name: "n2", role: "leading" },
  ];
  const webhooks = ["running", "stopped: x"].map((status) => ({ topic: "t", group: "g", status }));
  assert.deepEqual(findStatusProblems({ readiness: { ready: true }, nodes, webhooks }, 0), [
    "Node n1 is gone",
    "The webhook of g of t is stopped: x",
  ]);
});

test("damaged rows need attention", () => {
  const server = { damagedReads: 2 } as ServerStatus;
  assert.deepEqual(findStatusProblems({ readiness: { ready: true }, server }, 0), [
    "2 reads found damaged rows: see the server's log",
  ]);
});

test("a topic with due events and no group needs attention at once", () => {
  const topic = { paused: false, pending: 1, waiting: 500, oldestDueAt: 1000 };
  const topics = [
    { ...topic, topic: "unserved", groups: 0 },
    { ...topic, topic: "served", groups: 1 },
    { topic: "not due", paused: false, pending: 1, waiting: 0, groups: 0 },
  ];
  assert.deepEqual(findStatusProblems({ readiness: { ready: true }, topics }, 6000), [
    "Topic unserved has no group, and 500 due events waiting, the oldest for 5s. Start a worker",
  ]);
});

test("a schedule that skips runs names the groups that it waits for, and the remedy", () => {
  const schedule = { topic: "t", cron: "", timeZone: "", runs: 1, paused: false };
  const schedules = ["skipped", "ran"].map((outcome) => {
    return { ...schedule, name: outcome, lastRun: { outcome } };
  });
  const group = { topic: "t", paused: false, waiting: 1 };
  const groups = [
    { ...group, group: "old" },
    { ...group, group: "held", paused: true, memberCount: 1 },
    { ...group, group: "busy", memberCount: 1 },
    { ...group, group: "polling", out: 1 },
    { ...group, group: "done", waiting: 0 },
    { ...group, group: "other", topic: "u" },
  ];
  assert.deepEqual(findStatusProblems({ readiness: { ready: true }, schedules, groups }, 0), [
    "Schedule skipped of t skips runs: group old has no workers. " +
      "Start one, or delete the group if it is no longer used",
    "Schedule skipped of t skips runs: group held is paused. Resume it",
  ]);
});

test("a group whose events wait long for its rate needs attention at once", () => {
  const group = { group: "g", topic: "t", paused: false, memberCount: 1, oldestDueAt: 0 };
  const groups = [
    { ...group, waiting: 6, nextStartAt: 7_202_000 },
    { ...group, waiting: 6, nextStartAt: 3000 },
    { ...group, waiting: 0, nextStartAt: 7_202_000 },
  ];
  assert.deepEqual(findStatusProblems({ readiness: { ready: true }, groups }, 2000), [
    "Group g of t is 2s behind, with 6 events: rate used up, next start in 2h",
  ]);
});
