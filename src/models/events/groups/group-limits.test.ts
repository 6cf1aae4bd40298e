import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { checkGroupLimits } from "./group-limits.ts";

test("checkGroupLimits() accepts valid limits", () => {
  for (const limits of [
    {},
    { concurrency: 1 },
    { concurrency: undefined, rate: { events: 1, perMs: 1 } },
    { perKey: { tag: "customer", concurrency: 2 } },
  ]) {
    checkGroupLimits(limits);
  }
});

const rate = { events: 1, perMs: 1 };

test("checkGroupLimits() names the field, the value and what was expected", () => {
  for (const [limits, message] of [
    [undefined, /limits must be an object with concurrency, rate, perKey: got undefined/],
    [{ concurency: 1 }, /no other fields than concurrency, rate, perKey: got {"concurency":1}/],
    [{ concurrency: 0 }, /limits.concurrency must be an integer from 1 to 1000000000: got 0/],
    [{ concurrency: "5" }, /got "5"/],
    [{ rate: 5 }, /limits.rate must be an object with events, perMs: got 5/],
    [{ rate: { events: 5 } }, /limits.rate.perMs must be an integer .*: got undefined/],
    [{ perKey: { concurrency: 1 } }, /perKey.tag must be the name of a meta tag/],
    [{ perKey: { tag: "a" } }, /perKey must be a concurrency or a rate in addition to its tag/],
    [{ perKey: { tag: "a", rate: { ...rate, per: 1 } } }, /perKey.rate must be no other fields/],
  ] as const) {
    assert.throws(() => checkGroupLimits(limits), { message });
    assert.throws(() => checkGroupLimits(limits), hasCode("INVALID_ARGUMENT"));
  }
});
