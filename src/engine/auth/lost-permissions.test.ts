import assert from "node:assert/strict";
import { test } from "node:test";
import { UserPermissions, initialUserState } from "./access.ts";
import { consumerAccessRequests } from "../operations/guarded-events.ts";
import { hasLostPermission, keepsAllPermissions } from "./lost-permissions.ts";
import { applyAclRule, joinAclSelectorArguments } from "./rules.ts";

const names = { isCommand: () => true, isCategory: () => true };

function change(before: string, more: string) {
  const apply = (state: typeof initialUserState, rules: string): typeof initialUserState => {
    const joined = joinAclSelectorArguments(rules.split(" "));
    return joined.reduce((each, rule) => applyAclRule(each, rule, names), state);
  };
  const old = apply(initialUserState, before);
  const access = new UserPermissions(apply(old, more));
  return { account: { name: "bob", access, refused: () => {} }, isDeleted: false, before: old };
}

test("keepsAllPermissions(): granting permissions revokes nothing", () => {
  const cases: readonly (readonly [string, string, boolean])[] = [
    ["+get ~a", "+set ~b >x", true],
    ["+get ~a", "-get", false],
    ["+get ~a", "resetkeys ~b", false],
    ["+get ~a", "resetkeys %R~a", false],
    ["+get &a", "resetchannels", false],
    ["+get ns:a", "resetnamespaces ns:a", false],
    ["+@all -set", "allkeys allchannels allnamespaces +@all", true],
    ["+@all", "reset", false],
    ["(+get ~a)", "(+set ~b) +del", true],
    ["(+get ~a)", "clearselectors", false],
    ["(+get ~a)", "clearselectors +get ~a", true],
    ["(+get ~a)", "clearselectors (+get ~b) (+set ~a)", false],
    ["(+get ~a)", "resetnamespaces", false],
  ];
  for (const [before, more, keeps] of cases) {
    assert.equal(keepsAllPermissions(change(before, more)), keeps, `${before}: ${more}`);
  }
});

test("hasLostPermission() considers only requests that were allowed before", () => {
  const needs = consumerAccessRequests("jobs", "global");
  assert.equal(hasLostPermission(change("+@event ~jobs", "-event.publish"), needs), false);
  assert.equal(hasLostPermission(change("+@event ~jobs", "-event.ack"), needs), true);
  assert.equal(hasLostPermission(change("+@event ~jobs", "resetkeys ~other"), needs), true);
  assert.equal(hasLostPermission(change("+event.subscribe ~jobs", "-event.ack"), needs), false);
  assert.equal(hasLostPermission(change("(+@event ~jobs)", "clearselectors"), needs), true);
  assert.equal(hasLostPermission(change("+@event ~jobs (+@event ~jobs)", "-@all"), needs), false);
  assert.equal(
    hasLostPermission(change("+@event ~jobs", "-event.ack (+event.ack ~other)"), needs),
    true,
  );
});
