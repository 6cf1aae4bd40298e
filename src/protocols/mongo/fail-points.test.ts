import assert from "node:assert/strict";
import { test } from "node:test";
import { bson } from "../../../test/support/mongo-fixture.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { FailPointRegistry } from "./fail-points.ts";

test("FailPointRegistry: chosen commands fail as often as was asked for", () => {
  const points = new FailPointRegistry(new SimulatedClock());
  const data = bson({ failCommands: ["insert"], errorCode: 91, errorLabels: ["Mine"] });
  points.configure("failCommand", bson({ times: 2 }), data);
  assert.equal(points.failureOf("find", undefined), undefined);
  const failure = points.failureOf("insert", undefined);
  assert.equal(mongoCodeOf(failure?.error), 91);
  assert.deepEqual(failure?.error?.details["errorLabels"], ["Mine"]);
  assert.ok(points.failureOf("insert", undefined) !== undefined);
  assert.equal(points.failureOf("insert", undefined), undefined);
  points.configure("failCommand", bson({ skip: 1 }), data);
  assert.equal(points.failureOf("insert", undefined), undefined);
  assert.ok(points.failureOf("insert", undefined) !== undefined);
  points.configure("failCommand", "off", undefined);
  assert.equal(points.failureOf("insert", undefined), undefined);
  assert.throws(() => points.configure("other", "off", undefined));
});

test("FailPointRegistry: a failed cursor has the label that resumes change streams", () => {
  const points = new FailPointRegistry(new SimulatedClock());
  points.configure("failGetMoreAfterCursorCheckout", "alwaysOn", bson({ errorCode: 6 }));
  const { error } = points.failureOf("getMore", undefined) ?? {};
  assert.deepEqual(error?.details["errorLabels"], ["ResumableChangeStreamError"]);
  assert.equal(points.failureOf("find", undefined), undefined);
});

test("FailPointRegistry: the connection closes before or after a retryable write is applied", () => {
  const points = new FailPointRegistry(new SimulatedClock());
  const name = "onPrimaryTransactionalWrite";
  /** Returns the outcomes of writes, each given by a name and a number of statements. */
  const fates = (...writes: readonly (readonly [string, number])[]): string => {
    return writes
      .map(([own, statements]) => {
        const failure = points.failureOf("update", undefined, { name: own, statements });
        if (failure === undefined) return "answered";
        return failure.closesAfterwards === true ? "done" : "lost";
      })
      .join(" ");
  };
  points.configure(name, bson({ times: 4 }), undefined);
  assert.equal(points.failureOf("update", undefined), undefined);
  assert.equal(fates(["a", 2], ["a", 2], ["a", 2]), "done done answered");
  assert.equal(fates(["b", 1], ["b", 1], ["c", 1], ["d", 1]), "done answered done answered");
  points.configure(name, bson({ skip: 2 }), undefined);
  assert.equal(fates(["a", 1], ["b", 2], ["b", 2]), "answered done answered");
  points.configure(name, bson({ times: 2 }), bson({ failBeforeCommitExceptionCode: 1 }));
  assert.equal(fates(["a", 5], ["a", 5], ["a", 5]), "lost lost answered");
});
