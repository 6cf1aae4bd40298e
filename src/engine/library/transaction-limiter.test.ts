import assert from "node:assert/strict";
import { test } from "node:test";
import { TransactionLimiter } from "./transaction-limiter.ts";

test("TransactionLimiter.use() limits concurrency and keeps the order", async () => {
  const places = new TransactionLimiter(2);
  const log: string[] = [];
  const ends: (() => void)[] = [];
  const run = (name: string): Promise<string> => {
    return places.use(async () => {
      log.push(name);
      await new Promise<void>((resolve) => ends.push(resolve));
      return name;
    });
  };
  const all = ["a", "b", "c", "d"].map(run);
  assert.deepEqual(log, ["a", "b"]);
  ends.shift()?.();
  assert.equal(await all[0], "a");
  assert.deepEqual(log, ["a", "b", "c"]);
  ends.shift()?.();
  await all[1];
  for (const end of ends) end();
  await all[2];
  for (const end of ends) end();
  assert.deepEqual(await Promise.all(all), ["a", "b", "c", "d"]);
});

const nested = /Transactions cannot be nested/;

function transactWith(places: TransactionLimiter) {
  return <Result>(operation: () => Promise<Result>): Promise<Result> => {
    return places.refuseNested() ?? places.use(() => places.call(operation));
  };
}

test("TransactionLimiter rejects nested transactions, but not ones after the outer ended", async () => {
  const own = transactWith(new TransactionLimiter(1));
  const other = transactWith(new TransactionLimiter(1));
  await assert.rejects(
    own(() => other(() => own(async () => "never"))),
    nested,
  );
  assert.equal(await own(() => other(async () => "both")), "both");
  let goOn = (): void => {};
  const isOver = new Promise<void>((resolve) => (goOn = resolve));
  const later = await own(async () => ({ end: isOver.then(() => own(async () => "later")) }));
  goOn();
  assert.equal(await later.end, "later");
});

test("TransactionLimiter fails the outer one if nobody awaits the inner one", async () => {
  const own = transactWith(new TransactionLimiter(1));
  await assert.rejects(
    own(async () => void own(async () => "never")),
    nested,
  );
});
