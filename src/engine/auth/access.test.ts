import assert from "node:assert/strict";
import { test } from "node:test";
import { UserPermissions, initialUserState } from "./access.ts";
import type { AccessRequest } from "./access-request.ts";
import { beginExclusiveAccessRequest } from "./exclusive-request.ts";
import { applyAclRule, joinAclSelectorArguments } from "./rules.ts";

const names = {
  isCommand: (name: string) => ["get", "set", "config", "config|get"].includes(name),
  isCategory: (name: string) => ["read", "write", "admin"].includes(name),
};

function stateOf(rules: string) {
  const joined = joinAclSelectorArguments(rules.split(" "));
  return joined.reduce((state, rule) => applyAclRule(state, rule, names), initialUserState);
}

const get: AccessRequest = {
  command: "get",
  categories: ["read"],
  keys: ["a"],
  reads: true,
  writes: false,
  channels: [],
  arePatterns: false,
  namespaces: ["global"],
};

function reason(rules: string, request: Partial<AccessRequest>): string {
  return new UserPermissions(stateOf(rules)).denial({ ...get, ...request })?.reason ?? "none";
}

test("UserPermissions.denial: the last rule that names a command decides", () => {
  assert.equal(reason("~* +@all -get", {}), "command");
  assert.equal(reason("~* -get +@read", {}), "none");
  assert.equal(reason("~* +@read -get", {}), "command");
  assert.equal(reason("~* +config", { command: "config|get", categories: [] }), "none");
  assert.equal(reason("~* +config|get", { command: "config|get", categories: [] }), "none");
  assert.equal(reason("~* +config|get", { command: "config|set", categories: [] }), "command");
});

test("UserPermissions.denial: earlier checks with the same command name do not affect the result", () => {
  const access = new UserPermissions(stateOf("~* +@all -@admin"));
  const asked = [["read"], ["read", "admin"], ["read"]].map((categories) => {
    return access.denial({ ...get, categories })?.reason;
  });
  assert.deepEqual(asked, [undefined, "command", undefined]);
});

test("UserPermissions.denial: key patterns allow reads, writes or both", () => {
  assert.equal(reason("+@all ~a*", { keys: ["a1", "b"] }), "key");
  assert.equal(reason("+@all %R~a*", {}), "none");
  assert.equal(reason("+@all %R~a*", { reads: false, writes: true }), "key");
  assert.equal(reason("+@all %W~a*", { reads: false, writes: true }), "none");
  assert.equal(reason("+@all %W~a*", { reads: true, writes: true }), "key");
  assert.equal(reason("+@all %RW~a*", { reads: true, writes: true }), "none");
});

test("UserPermissions.denial: channels match by glob, but channel patterns must match literally", () => {
  assert.equal(reason("+@all ~* &news.*", { channels: ["news.a"] }), "none");
  assert.equal(reason("+@all ~* &news.*", { channels: ["other"] }), "channel");
  assert.equal(reason("+@all ~* &news.*", { channels: ["news.*"], arePatterns: true }), "none");
  assert.equal(reason("+@all ~* &news.*", { channels: ["news.a*"], arePatterns: true }), "channel");
});

test("UserPermissions.denial: a user is limited to the namespaces of the ns: rules", () => {
  assert.equal(reason("+@all ~*", { namespaces: ["tenants.a"] }), "namespace");
  assert.equal(reason("+@all ~* ns:tenants.*", { namespaces: ["tenants.a"] }), "none");
  assert.equal(reason("+@all ~* resetnamespaces", {}), "namespace");
});

test("UserPermissions is unrestricted only if every permission is granted", () => {
  const all = "+@all ~* &* ns:*";
  assert.equal(new UserPermissions(stateOf(all)).isUnrestricted, true);
  for (const less of ["-get", "resetkeys", "resetchannels", "resetnamespaces"]) {
    assert.equal(new UserPermissions(stateOf(`${all} ${less}`)).isUnrestricted, false);
  }
  const stored = (commands: string) => {
    return new UserPermissions({ ...stateOf(all), commands: commands.split(" ") }).isUnrestricted;
  };
  assert.equal(stored("+@all +get"), true);
  assert.equal(stored("+@all -debug -hexpire"), true);
  const withoutScripts = { ...stateOf(all), commands: ["+@all", "-@scripting"] };
  const { isUnrestricted, isAdministrator } = new UserPermissions(withoutScripts);
  assert.deepEqual([isUnrestricted, isAdministrator], [false, true]);
  assert.equal(stored("+get +@read"), false);
});

test("UserPermissions.denial: a single rule set must allow the whole request", () => {
  const cases: readonly (readonly [string, Partial<AccessRequest>, string | undefined])[] = [
    ["(+get ~a)", {}, undefined],
    ["+@all -get ~* (+get ~a)", {}, undefined],
    ["+get (~a)", {}, "key a"],
    ["~a (+get)", {}, "key a"],
    ["(+set ~a)", {}, "command get"],
    ["(+get ~a) (+get ~b)", { keys: ["a", "b"] }, "key b"],
    ["+get ~a (+get ~a ~b) (+get)", { keys: ["a", "b", "c"] }, "key c"],
    ["(+get %R~a) (+get %W~a)", { writes: true }, "key a"],
    ["(+get ~a) (+get &c)", { channels: ["c"] }, "channel c"],
    ["(+@all ~* &*)", { namespaces: ["other"] }, "namespace other"],
    ["ns:other (+get ~a)", { namespaces: ["other"] }, undefined],
    ["(+@read) (+@write)", { categories: [], amountsTo: [["read"], ["write"]] }, "command get"],
  ];
  for (const [rules, request, expected] of cases) {
    const denial = new UserPermissions(stateOf(rules)).denial({ ...get, ...request });
    assert.equal(denial && `${denial.reason} ${denial.object}`, expected, rules);
  }
});

test("UserPermissions.denial: the set that allows BEGIN EXCLUSIVE must allow BEGIN", () => {
  const isAllowed = (...selectors: readonly (readonly string[])[]): boolean => {
    const sets = selectors.map((commands) => ({ commands, keys: [], channels: [] }));
    return (
      new UserPermissions({ ...initialUserState, selectors: sets }).denial(
        beginExclusiveAccessRequest,
      ) === undefined
    );
  };
  assert.equal(isAllowed(["+begin"], ["+@dangerous"]), false);
  assert.equal(isAllowed(["+begin", "+@dangerous"]), true);
});

test("UserPermissions.readableRangeAround: patterns apply only in rule sets that allow the command", () => {
  const around = (rules: string) => new UserPermissions(stateOf(rules)).readableRangeAround("ab");
  assert.deepEqual(around("+@read ~ab (+get ~*)"), { begin: "ab", end: "ab\0" });
  assert.deepEqual(around("~* (+@read ~ab*) (+@read ~a*)"), { begin: "a", end: "b" });
});

test("UserPermissions: a selector that allows everything applies within the user's namespaces", () => {
  assert.equal(new UserPermissions(stateOf("ns:* (+@all ~* &*)")).isUnrestricted, true);
  for (const rules of ["(+@all ~* &*)", "ns:* +@all ~* (&*)"]) {
    const { isUnrestricted, isAdministrator } = new UserPermissions(stateOf(rules));
    assert.deepEqual([isUnrestricted, isAdministrator], [false, false], rules);
  }
});
