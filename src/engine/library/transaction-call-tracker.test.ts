import assert from "node:assert/strict";
import { test } from "node:test";
import { TransactionCallTracker } from "./transaction-call-tracker.ts";

const refusal = new Error("Value is not an integer");
const fails = async (): Promise<bigint> => {
  throw refusal;
};

test("TransactionCallTracker.allDone() throws the error of a call that was not awaited", async () => {
  const operations = new TransactionCallTracker();
  const api = operations.watched({ hash: { increment: fails }, name: "x" }, "keys.");
  assert.equal(api.name, "x");
  void api.hash.increment();
  await assert.rejects(operations.allDone(), refusal);
});

test("TransactionCallTracker.allDone() waits for pending calls", async () => {
  const operations = new TransactionCallTracker();
  let answer = (_value: number): void => {};
  void operations.watch("get", new Promise<number>((resolve) => (answer = resolve)));
  let isDone = false;
  const done = operations.allDone().then(() => (isDone = true));
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(isDone, false);
  answer(1);
  await done;
});

test("TransactionCallTracker.allDone() ignores failures that the caller has observed", async () => {
  const operations = new TransactionCallTracker();
  const seen = operations.watched({ fails }).fails();
  await assert.rejects(async () => seen, refusal);
  await operations.allDone();
});

test("a result that was not awaited cannot be compared or printed", () => {
  const left = new TransactionCallTracker().watch("keys.increment", Promise.resolve(5n));
  const wait = /keys\.increment\(\) was used before it was ready/;
  assert.throws(() => (left as unknown as bigint) < 0n, wait);
  assert.throws(() => `${left as unknown as string}`, wait);
});
