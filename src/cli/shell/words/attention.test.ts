import assert from "node:assert/strict";
import { test } from "node:test";
import type { ServerStatus } from "../../../protocols/http/server-control.ts";
import { attentionOf } from "./attention.ts";

test("attentionOf() names what is late or fails now, and nothing older", () => {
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
  assert.deepEqual(attentionOf(findings, now), [
    "The server is not ready: it stops",
    "Group g of t is 1m 1s behind, with 2 events: no workers",
    "Schedule s of t is 2m late",
    "3 dead letters in t, the last 5s ago: SMTP *",
  ]);
});

test("a node that is gone and a webhook that is stopped need attention", () => {
  const nodes = [{ name: "n1", role: "gone" }, { name: "n2", role: "leading" }];
  const webhooks = ["running", "stopped: x"].map((status) => ({ topic: "t", group: "g", status }));
  assert.deepEqual(attentionOf({ readiness: { ready: true }, nodes, webhooks }, 0), [
    "Node n1 is gone",
    "The webhook of g of t is stopped: x",
  ]);
});

test("damaged rows need attention", () => {
  const server = { damagedReads: 2 } as ServerStatus;
  assert.deepEqual(attentionOf({ readiness: { ready: true }, server }, 0), [
    "2 reads met damaged rows: see the server's log",
  ]);
});
