import assert from "node:assert/strict";
import { test } from "node:test";
import { UserPermissions, initialUserState } from "../auth/access.ts";
import { eventOperationByName, eventOperationsByAclName } from "./event-operations.ts";
import { applyAclRule } from "../auth/rules.ts";

const names = { isCommand: () => true, isCategory: () => true };

/** Whether the rules allow the operations, by their names. */
function allowed(rules: string, operations: string): string {
  const state = rules
    .split(" ")
    .reduce((each, rule) => applyAclRule(each, rule, names), initialUserState);
  const access = new UserPermissions({
    ...state,
    keys: [{ pattern: "*", read: true, write: true }],
  });
  const found = operations.split(" ").filter((name) => {
    const { command, categories, rules: more } = eventOperationByName(name).rule;
    const request = { command, categories, ...(more === undefined ? {} : { rules: more }) };
    const nothing = { keys: [], reads: true, writes: true, channels: [], arePatterns: false };
    return access.denial({ ...request, ...nothing, namespaces: [] }) === undefined;
  });
  return found.join(" ");
}

const ordinary =
  "schedule pauseSchedule runSchedule deleteSchedule createGroup deleteGroup pauseGroup " +
  "limitGroup seekGroup redriveDeadLetters";
const dangerous = "purgeDeadLetters configureTopic pauseTopic deleteTopic runRetention";
const looking = "listSchedules listTopics getGroup listGroups listPartitions schedulerStatus";

test("eventOperations: schedules and groups need no @admin, but deleting topics does", () => {
  const all = `${ordinary} ${dangerous} ${looking}`;
  const rows: readonly (readonly [rules: string, expected: string])[] = [
    ["+@all", all],
    ["+@all -@dangerous", `${ordinary} ${looking}`],
    ["+@all -@admin", `${ordinary} ${looking}`],
    ["+@all -@write", looking],
    ["+@read", looking],
    ["+@write", `${ordinary} ${dangerous}`],
    // This is compatible with the versions in which all these operations were @admin.
    ["+@admin", `${ordinary} ${dangerous}`],
    ["+@dangerous -@admin", ordinary],
    ["+@write -@admin +deletetopic", `${ordinary} deleteTopic`],
    ["+schedule", "schedule"],
    ["+@all -seekgroup -@dangerous -@read", ordinary.replace(" seekGroup", "")],
  ];
  for (const [rules, expected] of rows) {
    const inOrder = all
      .split(" ")
      .filter((name) => expected.split(" ").includes(name))
      .join(" ");
    assert.equal(allowed(rules, all), inOrder, rules);
  }
});

test("eventOperations: every command named in a denial can be granted", () => {
  for (const name of `${ordinary} ${dangerous} ${looking} previewSchedule`.split(" ")) {
    const { command } = eventOperationByName(name).rule;
    assert.ok(eventOperationsByAclName.has(command), command);
    assert.equal(allowed(`+${command}`, name), name);
  }
  assert.equal(eventOperationByName("toString").rule.categories.includes("admin"), true);
});

test("eventOperations: +event.ack also allows nack, postpone and extend, unless denied", () => {
  const rows: readonly (readonly [rules: string, answers: string])[] = [
    ["+event.ack", "ack nack postpone extend"],
    ["+event.nack", "nack"],
    ["+@all -event.nack", "ack postpone extend"],
    ["+@all -event.ack", "nack postpone extend"],
  ];
  const ruleOf = (name: string, args: readonly unknown[]) => {
    return eventOperationByName(name).needs(args, { namespace: "global" })[0] ?? assert.fail(name);
  };
  const calls = {
    ack: ruleOf("settleEncoded", ["id", { ok: true }]),
    nack: ruleOf("settleEncoded", ["id", { ok: false }]),
    postpone: ruleOf("settleEncoded", ["id", { ok: false, isPostponed: true }]),
    extend: ruleOf("extendEncoded", ["id"]),
  };
  for (const [rules, answers] of rows) {
    const state = rules
      .split(" ")
      .reduce((each, rule) => applyAclRule(each, rule, names), initialUserState);
    const access = new UserPermissions(state);
    const nothing = { keys: [], reads: true, writes: true, channels: [], arePatterns: false };
    const found = Object.entries(calls).filter(([, request]) => {
      return access.denial({ ...request, ...nothing, namespaces: [] }) === undefined;
    });
    assert.equal(found.map(([name]) => name).join(" "), answers, rules);
  }
});
