import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument, printExtendedValue } from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import { toDecodedDocument } from "../mql-document.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { fieldsUsedByProjection, newProjectionNode, createProjector } from "./projection-tree.ts";
import type { ProjectionKind } from "./projection-tree.ts";

/**
 * Builds a tree that lists "b" and "c.d". If `isComputing` is set, it also computes "e" from "a".
 */
function tree(isComputing: boolean) {
  const root = newProjectionNode();
  const inner = newProjectionNode();
  root.listed.add("b");
  root.children.set("c", inner);
  root.order.push("c");
  inner.listed.add("d");
  if (isComputing) {
    root.computed.set("e", compileExpression("$a", testContext));
    root.order.push("e");
  }
  return root;
}

test("createProjector() gives the same result for encoded and decoded documents", () => {
  const document = parseExtendedDocument(`{"a":1,"b":2,"c":[{"d":3,"x":4},5],"e":6}`);
  const cases: readonly (readonly [ProjectionKind, boolean, string])[] = [
    ["inclusion", false, `{"b":2,"c":[{"d":3}]}`],
    ["exclusion", false, `{"a":1,"c":[{"x":4},5],"e":6}`],
    ["inclusion", true, `{"b":2,"c":[{"d":3}],"e":1}`],
  ];
  for (const [kind, isComputing, expected] of cases) {
    const project = createProjector(kind, tree(isComputing), new Map());
    for (const form of [document, encodeDocument(document)]) {
      assert.equal(printExtendedValue(toDecodedDocument(project(form))), expected);
    }
  }
});

test("fieldsUsedByProjection() returns the top-level fields that are read", () => {
  assert.deepEqual([...(fieldsUsedByProjection(tree(true)) ?? [])].sort(), ["a", "b", "c"]);
});
