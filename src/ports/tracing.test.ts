import assert from "node:assert/strict";
import { test } from "node:test";
import { failureOf, RecordedSpans } from "../../test/support/recorded-spans.ts";
import { CronosError } from "../base/errors.ts";
import { RealClock } from "./real-clock.ts";
import { inSpan, inThisTrace, isTracing, recordingSpan, untraced } from "./tracing.ts";

test("without a provider functions are passed on as they are", () => {
  const run = (): void => {};
  assert.equal(isTracing(), false);
  assert.equal(untraced(run), run);
  assert.equal(inThisTrace(run), run);
});

test("inSpan() has the kind of an error, and not its text", async (t) => {
  const spans = new RecordedSpans(t);
  for (const error of [new CronosError("NOT_FOUND", "secret"), new TypeError("secret"), "secret"]) {
    await assert.rejects(
      inSpan("a", {}, () => Promise.reject(error)),
      (got) => got === error,
    );
  }
  assert.deepEqual(spans.all.map(failureOf), ["NOT_FOUND", "TypeError", "_OTHER"]);
  assert.doesNotMatch(spans.text, /secret/);
});

test("what the clock calls is in no trace, and who awaits it stays in its own", async (t) => {
  const spans = new RecordedSpans(t);
  const clock = new RealClock();
  const plans = [
    (run: () => void) => clock.soon(run),
    (run: () => void) => clock.afterPromises(run),
    (run: () => void) => clock.after(1, run),
    (run: () => void) => clock.at(clock.now(), run),
    (run: () => void) => clock.at(clock.now() + 5, run),
  ];
  await spans.around("request", async () => {
    for (const plan of plans) {
      const seen = await new Promise((resolve) => plan(() => resolve(recordingSpan())));
      assert.equal(seen, undefined);
      assert.notEqual(recordingSpan(), undefined);
    }
  });
});
