import assert from "node:assert/strict";
import { test } from "node:test";
import { spanErrorType, RecordedSpans } from "../../test/support/recorded-spans.ts";
import { CronosError } from "../base/errors.ts";
import { RealClock } from "./real-clock.ts";
import {
  runInSpan,
  bindToCurrentTrace,
  isTracing,
  activeRecordingSpan,
  detachFromTrace,
} from "./tracing.ts";

test("callbacks are not wrapped when there is no provider", () => {
  const run = (): void => {};
  assert.equal(isTracing(), false);
  assert.equal(detachFromTrace(run), run);
  assert.equal(bindToCurrentTrace(run), run);
});

test("runInSpan() records the type of an error but not its message", async (t) => {
  const spans = new RecordedSpans(t);
  for (const error of [new CronosError("NOT_FOUND", "secret"), new TypeError("secret"), "secret"]) {
    await assert.rejects(
      runInSpan("a", {}, () => Promise.reject(error)),
      (got) => got === error,
    );
  }
  assert.deepEqual(spans.all.map(spanErrorType), ["NOT_FOUND", "TypeError", "_OTHER"]);
  assert.doesNotMatch(spans.text, /secret/);
});

test("clock callbacks run outside any trace, and code that awaits them keeps its trace", async (t) => {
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
      const seen = await new Promise((resolve) => plan(() => resolve(activeRecordingSpan())));
      assert.equal(seen, undefined);
      assert.notEqual(activeRecordingSpan(), undefined);
    }
  });
});
