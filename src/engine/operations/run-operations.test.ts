import assert from "node:assert/strict";
import { test } from "node:test";
import { initialUserState, UserPermissions } from "../auth/access.ts";
import { applyAclRule } from "../auth/rules.ts";
import { runOperations } from "./run-operations.ts";

const names = { isCommand: () => true, isCategory: () => true };

function allows(rules: string, name: keyof typeof runOperations, more = {}): boolean {
  const words = `~workflow.w ${rules}`.split(" ");
  const state = words.reduce((each, rule) => applyAclRule(each, rule, names), initialUserState);
  const needs = runOperations[name].needs([{ topic: "workflow.w", ...more }], {
    namespace: "global",
  });
  return needs.every((request) => new UserPermissions(state).denial(request) === undefined);
}

test("runOperations: rules for the commands that 0.2.0 used keep their effect", () => {
  const replaced = [
    ["event.publish", "startRun"],
    ["event.publish", "signalRun"],
    ["event.cancel", "cancelRun"],
    ["redrivedeadletters", "retryRun"],
    ["event.ack", "claimRun"],
    ["event.ack", "saveRun"],
    ["bucket.query", "getRun"],
    ["@document", "listRuns"],
  ] as const;
  for (const [old, name] of replaced) {
    assert.ok(allows(`+${old}`, name), name);
    assert.ok(!allows(`+@all -${old}`, name), name);
    assert.ok(!allows("+@observe", name), name);
  }
  assert.ok(allows("+@read -@event", "getRun"));
});

test("runOperations: a step needs permission for the job that it starts", () => {
  const steps = [{ kind: "job", start: { topic: "mail", id: "w/run/step" } }];
  assert.ok(!allows("+@all", "saveRun", { steps }));
  assert.ok(!allows("+event.ack ~mail", "saveRun", { steps }));
  assert.ok(allows("+event.ack +event.publish %W~mail", "saveRun", { steps }));
});
