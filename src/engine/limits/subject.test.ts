import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { isQuotaRefusal, LimitSubject } from "./subject.ts";

test("LimitSubject.refuse() counts the refusal and puts the retry delay in the message", () => {
  const reported: string[] = [];
  const subject = new LimitSubject({ kind: "namespaces", name: "team" });
  subject.onRefused = (limit) => reported.push(limit);
  subject.change({ eventsPerSecond: 5, storageBytes: 10 }, 0);
  const errors = [subject.refuse("eventsPerSecond", 250), subject.refuse("storageBytes")];
  assert.equal(
    errors[0]?.message,
    "Limit of namespace team exceeded: at most 5 events a second; retry after 250 ms",
  );
  const sent = errors.map(({ code, message }) => new CronosError(code, message));
  assert.deepEqual(
    sent.map(({ retryAfterMs }) => retryAfterMs),
    [250, 10_000],
  );
  assert.deepEqual(errors.map(isQuotaRefusal), [false, true]);
  assert.deepEqual([...subject.refused.keys()], reported);
  assert.equal(new CronosError("NOT_FOUND", "retry after 1 ms").retryAfterMs, undefined);
});

test("LimitSubject counts a request's bytes once, as request bytes or as database bytes", () => {
  const amounts = (["users", "databases"] as const).map((kind) => {
    const subject = new LimitSubject({ kind, name: "x" });
    subject.change({ bytesPerSecond: 1 }, 0);
    return subject.rates.map(({ amount }) => amount);
  });
  assert.deepEqual(amounts, [["bytes"], ["databaseBytes"]]);
});
