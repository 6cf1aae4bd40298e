import assert from "node:assert/strict";
import { test } from "node:test";
import { commandAccessRequest } from "./access-request.ts";
import { UserPermissions, initialUserState } from "./access.ts";
import { applyAclRule, formatUserAsAclRules } from "./rules.ts";

const names = { isCommand: () => true, isCategory: () => true };
const userOf = (rules: string) => {
  return rules
    .split(" ")
    .reduce((state, rule) => applyAclRule(state, rule, names), initialUserState);
};

test("a role applies to its namespace alone, and does not widen the user's own rules", () => {
  const access = new UserPermissions(userOf("+set ~* role:read@a role:dbOwner@b"));
  const may = (command: string, category: string, namespaces: readonly string[], more = {}) => {
    const request = { ...commandAccessRequest(command, [category]), namespaces, ...more };
    return access.denial(request) === undefined;
  };
  const everywhere = [["a"], ["b"], ["global"], ["a.x"], ["b", "c"]];
  const where = (command: string, category: string) => {
    return everywhere.filter((namespaces) => may(command, category, namespaces)).flat();
  };
  assert.deepEqual(
    [where("get", "read"), where("set", "write")],
    [
      ["a", "b"],
      ["b", "global"],
    ],
  );
  assert.equal(may("flushall", "write", [], { inOne: "FLUSHDB" }), false);
  assert.equal(may("namespace|remove", "write", ["b"], { below: ["b.x"] }), false);
  assert.deepEqual([may("ping", "connection", []), may("info", "admin", [])], [true, false]);
});

test("roles round-trip through their rule syntax", () => {
  const user = userOf("role:backup@admin role:read@a role:read@a");
  assert.deepEqual([userOf(formatUserAsAclRules(user)).roles, user.roles?.length], [user.roles, 2]);
  assert.equal(applyAclRule(user, "resetroles", names).roles, undefined);
  for (const rule of ["role:backup@shop", "role:read", "role:nope@a", "(role:read@a)"]) {
    assert.throws(() => applyAclRule(user, rule, names), /ACL SETUSER modifier/, rule);
  }
});
