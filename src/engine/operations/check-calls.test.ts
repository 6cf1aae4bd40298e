import assert from "node:assert/strict";
import { test } from "node:test";
import {
  markSignatureSynchronous,
  createArgumentCheckWrapper,
  withChecksOnReturnedApi,
  defineCallSignature,
  withRestParameter,
} from "./check-calls.ts";
import { numberShape, textShape } from "../common/shape.ts";

interface Inner {
  double(value: number): Promise<number>;
}
interface Outer {
  readonly name: string;
  join(first: string, ...others: string[]): Promise<string>;
  size(value: string): number;
  inner(): Inner;
  readonly part: Inner;
}

const innerRows = { double: defineCallSignature({ value: numberShape }) };
const inner: Inner = { double: async (value) => value * 2 };
const checked = createArgumentCheckWrapper<Outer>("outer", {
  name: "data",
  join: withRestParameter(defineCallSignature({ first: textShape }), "others", textShape),
  size: markSignatureSynchronous(defineCallSignature({ value: textShape })),
  inner: withChecksOnReturnedApi(
    defineCallSignature(),
    createArgumentCheckWrapper<Inner>("inner", innerRows),
  ),
  part: innerRows,
})({
  name: "n",
  join: async (...all) => all.join("-"),
  size: (value) => value.length,
  inner: () => inner,
  part: inner,
});

test("a createArgumentCheckWrapper() function accepts valid arguments, even when detached from its object", async () => {
  const { join, size } = checked;
  assert.deepEqual([checked.name, await join("a", "b", "c"), size("abc")], ["n", "a-b-c", 3]);
  assert.deepEqual([await checked.inner().double(2), await checked.part.double(3)], [4, 6]);
});

test("a createArgumentCheckWrapper() function rejects or throws, naming the invalid argument", async () => {
  const call = (method: unknown, ...args: unknown[]): unknown => {
    assert.ok(typeof method === "function");
    return Reflect.apply(method, undefined, args);
  };
  const rejected: readonly (readonly [unknown, unknown[], string])[] = [
    [checked.join, [5], "Invalid outer.join() first 5: expected text"],
    [checked.join, ["a", "b", 5], "Invalid outer.join() others[1] 5: expected text"],
    [checked.inner().double, ["2"], 'Invalid inner.double() value "2": expected a number'],
    [checked.part.double, [], "Invalid outer.part.double() value undefined: expected a number"],
  ];
  for (const [method, args, message] of rejected) {
    const answer = call(method, ...args) as Promise<unknown>;
    await assert.rejects(answer, { code: "INVALID_ARGUMENT", message });
  }
  assert.throws(() => call(checked.size, 5), { message: /outer\.size\(\) value 5: expected text/ });
});
