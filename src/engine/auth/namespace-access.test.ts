import assert from "node:assert/strict";
import { test } from "node:test";
import { commandAccessRequest } from "./access-request.ts";
import { UserPermissions, initialUserState } from "./access.ts";
import {
  homeNamespace,
  namespaceCommandPermissions,
  permittedNamespaces,
} from "./namespace-access.ts";

const below = (path: string): readonly string[] => [`${path}.x`, `${path}.x.y`];

test("namespaceCommandPermissions: changing a namespace requires access to all its descendants", () => {
  const rows = [
    ["create", ["a"], ["a"]],
    ["remove", ["a"], ["a", "a.x", "a.x.y"]],
    ["purge", ["a"], ["a", "a.x", "a.x.y"]],
    ["move", ["a", "b.c"], ["a", "b.c", "a.x", "b.c.x", "a.x.y", "b.c.x.y"]],
    ["use", ["a"], ["a"]],
    ["exists", ["a"], ["a"]],
    ["current", [], []],
    ["list", [], []],
    ["list", ["a"], []],
  ] as const;
  for (const [word, paths, expected] of rows) {
    const needs = namespaceCommandPermissions(word, paths, below);
    assert.deepEqual([...needs.namespaces, ...(needs.below ?? [])], expected, word);
    assert.equal(needs.listed, word === "list" ? paths[0] : undefined);
  }
});

test("permittedNamespaces omits namespaces that the user may not access", () => {
  const access = new UserPermissions({ ...initialUserState, namespaces: ["a", "b.c", "\xc3\xbc"] });
  assert.deepEqual(permittedNamespaces(["a", "b", "\u00fc"], undefined, access), ["a", "\u00fc"]);
  assert.deepEqual(permittedNamespaces(["a", "c"], "b", access), ["c"]);
  assert.deepEqual(permittedNamespaces(["a", "b"], undefined, undefined), ["a", "b"]);
});

test("homeNamespace defaults to global and is decoded as UTF-8", () => {
  assert.equal(homeNamespace(undefined), "global");
  assert.equal(homeNamespace(new UserPermissions(initialUserState)), "global");
  assert.equal(
    homeNamespace(new UserPermissions({ ...initialUserState, home: "\xc3\xbc" })),
    "\u00fc",
  );
});

test("a tree is walked only if no pattern allows all of it", () => {
  const rows = [
    [["*"], ["a", "b"], "not walked"],
    [["a", "a.*"], ["a"], "not walked"],
    [["?*"], ["a", "b"], "not walked"],
    [["a*", "b"], ["a", "b"], "b.x"],
    [["a", "a.x*"], ["a"], "allowed"],
    [["a", "a.*x"], ["a"], "a.x.y"],
    [["a", "a[.*"], ["a"], "a.x"],
    [["a", String.raw`a.\*`], ["a"], "a.x"],
  ] as const;
  for (const [namespaces, paths, expected] of rows) {
    const access = new UserPermissions({ ...initialUserState, commands: ["+@all"], namespaces });
    let outcome = "not walked";
    const word = paths.length === 1 ? "remove" : "move";
    const needs = namespaceCommandPermissions(word, paths, function* (path) {
      outcome = "allowed";
      yield* below(path);
    });
    const denial = access.denial({ ...commandAccessRequest(`namespace|${word}`, []), ...needs });
    assert.equal(denial?.object ?? outcome, expected, String(namespaces));
  }
});
