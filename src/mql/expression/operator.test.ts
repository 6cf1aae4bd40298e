import assert from "node:assert/strict";
import { test } from "node:test";
import { compileExpression, createRootScope } from "./compile-expression.ts";
import { createCompositeExpression, constantExpression, parseParameters } from "./operator.ts";

const context = { now: 0 };

test("an expression reports the top-level fields that it reads", () => {
  const fields = (value: Parameters<typeof compileExpression>[0]) => {
    const read = compileExpression(value, context).fields;
    return read === undefined ? "all" : [...read].join(" ");
  };
  assert.equal(fields(new Map([["$add", ["$a.x", "$b", "$a.y", 1]]])), "a b");
  assert.equal(fields(new Map([["x", "$$ROOT.c"]])), "c");
  assert.equal(fields(["$a", "$$ROOT"]), "all");
  assert.equal(fields("text"), "");
});

test("createCompositeExpression() evaluates constants once, and defers their errors", () => {
  let calls = 0;
  const sum = createCompositeExpression([constantExpression(1)], () => ++calls);
  assert.deepEqual([sum.evaluate(new Map()), sum.evaluate(new Map()), calls], [1, 1, 1]);
  const wrong = compileExpression(new Map([["$divide", [1, 0]]]), context);
  assert.throws(() => wrong.evaluate(new Map()), /can't \$divide by zero/);
});

test("parseParameters() uses MongoDB's error wording for both older and newer operators", () => {
  const scope = createRootScope(context);
  const check = (argument: Parameters<typeof parseParameters>[0], isOld: boolean) => () => {
    parseParameters(argument, { name: "$x", scope }, { required: ["input"], isOld });
  };
  assert.throws(check(1, true), /\$x only supports an object as its argument$/);
  assert.throws(check(1, false), /\$x requires an object as an argument, found: int/);
  assert.throws(check(new Map([["a", 1]]), true), /Unrecognized parameter to \$x: a/);
  assert.throws(check(new Map([["a", 1]]), false), /\$x found an unknown argument: a/);
  assert.throws(check(new Map(), true), /Missing 'input' parameter to \$x/);
  assert.throws(check(new Map(), false), /\$x requires 'input' to be specified/);
});
