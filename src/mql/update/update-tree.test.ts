import assert from "node:assert/strict";
import { test } from "node:test";
import { compareFieldNames, mergeNodes, splitPath, UpdateTreeBuilder } from "./update-tree.ts";
import type { UpdateNode } from "./update-tree.ts";

function treeOf(paths: readonly string[]): UpdateNode {
  const tree = new UpdateTreeBuilder(new Map([["i", () => true]]));
  for (const path of paths) tree.add(path, splitPath(path), { kind: "moved" });
  return tree.finish();
}

/** Returns the paths of a tree in traversal order. */
function pathsOf(node: UpdateNode): string[] {
  if (node.kind === "leaf") return [""];
  const inner = (name: string, child: UpdateNode): string[] => {
    return pathsOf(child).map((path) => (path === "" ? name : `${name}.${path}`));
  };
  if (node.kind === "elements") {
    return node.children.flatMap(({ identifier, node: child }) => inner(`$[${identifier}]`, child));
  }
  const named = node.children.flatMap(({ name, node: child }) => inner(name.text, child));
  return node.positional === undefined ? named : [...named, ...inner("$", node.positional)];
}

test("compareFieldNames() orders numbers by value, and all else as text", () => {
  const names = ["b", "10", "a", "9", "B", "é", "z"];
  assert.deepEqual(names.sort(compareFieldNames), ["9", "10", "B", "a", "b", "z", "é"]);
});

test("paths with a common prefix share their nodes", () => {
  const paths = ["b.y", "a", "b.x", "c.$[].d", "c.$[i].a", "b.$"];
  assert.deepEqual(pathsOf(treeOf(paths)), ["a", "b.x", "b.y", "b.$", "c.$[].d", "c.$[i].a"]);
});

test("mergeNodes() joins two trees, unless both change the same path", () => {
  const merged = mergeNodes(treeOf(["a.x", "c.$[].d"]), treeOf(["a.b", "c.$[].a", "b"]), "p");
  assert.deepEqual(pathsOf(merged), ["a.b", "a.x", "b", "c.$[].a", "c.$[].d"]);
  assert.throws(() => mergeNodes(treeOf(["a.x"]), treeOf(["a"]), "p"), /conflict at 'p\.a'/);
});
