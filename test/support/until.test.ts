import assert from "node:assert/strict";
import { test } from "node:test";
import { until, untilEqual } from "./until.ts";

test("until() resolves with the first truthy value, or rejects with an error", async () => {
  const values = [undefined, 0, false, "ready", "later"];
  assert.equal(await until(async () => values.shift()), "ready");
  await assert.rejects(
    until(() => Promise.reject(new Error("refused"))),
    /refused/,
  );
});

test("a timeout reports the condition, the explanation and the difference", async () => {
  const options = { timeoutMs: 1, explain: () => "the log" };
  const isReady = false;
  await assert.rejects(
    until(() => isReady, options),
    /\(\) => isReady\nthe log/,
  );
  await assert.rejects(
    untilEqual(() => ["found"], ["wanted"], options),
    /found[^]*wanted[^]*log/,
  );
  let count = 0;
  await untilEqual(() => ({ count: ++count }), { count: 3 });
  assert.equal(count, 3);
});

test("until() can poll on every tick to observe a state that lasts only one tick", async () => {
  let turns = 0;
  const count = (): void => void (++turns < 100 && setImmediate(count));
  setImmediate(count);
  await until(() => turns >= 50, { everyTurn: true });
  assert.equal(turns, 50);
});
