import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesField, varintField } from "../../base/protobuf.ts";
import { takes } from "./check-calls.ts";
import { answering, encoded, named, row } from "./event-row.ts";
import { ruleOf } from "./operation.ts";

const rule = ruleOf("x write event");

test("row() needs its topic, or all topics if it changes them all", () => {
  const { needs } = row(rule, named(0), { takes: takes(), at: "meta", isForAll: true });
  const shown = [["mail"], []].flatMap((args) => needs(args, { namespace: "n" }));
  const expected = [
    [["mail"], false],
    [[], true],
  ];
  assert.deepEqual(
    shown.map((each) => [each.keys, each.changesAllTopics]),
    expected,
  );
});

test("answering() needs the topic and the namespace of the delivery", () => {
  const topicOfDelivery = () => ({ topic: "mail", namespace: "other" });
  const [request] = answering(rule).needs(["id"], { namespace: "n", topicOfDelivery });
  assert.deepEqual(request?.uses, [{ key: "mail", reads: false, writes: false }]);
  assert.deepEqual(request.namespaces, ["n", "other"]);
});

test("encoded() finds each topic of a batch once", () => {
  const event = (topic: string): Buffer => {
    const fields = [bytesField(1, "id"), varintField(2, 1), bytesField(3, "x")];
    return bytesField(1, Buffer.concat([...fields, bytesField(4, topic)]));
  };
  assert.deepEqual(encoded(true)([Buffer.concat(["a", "b", "a"].map(event))]), ["a", "b"]);
});
