import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";
import { defineCallSignature } from "./check-calls.ts";
import {
  defineDeliveryOperation,
  encodedEventsTopicExtractor,
  topicExtractorForArgument,
  defineEventOperation,
} from "./define-event-operation.ts";
import { parseCommandRule } from "./operation.ts";

const rule = parseCommandRule("x write event");

test("defineEventOperation() needs its topic, or all topics if it changes them all", () => {
  const { needs } = defineEventOperation(rule, topicExtractorForArgument(0), {
    takes: defineCallSignature(),
    at: "meta",
    isForAll: true,
  });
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

test("defineDeliveryOperation() needs the topic and the namespace of the delivery", () => {
  const topicOfDelivery = () => ({ topic: "mail", namespace: "other" });
  const [request] = defineDeliveryOperation(rule).needs(["id"], {
    namespace: "n",
    topicOfDelivery,
  });
  assert.deepEqual(request?.uses, [{ key: "mail", reads: false, writes: false }]);
  assert.deepEqual(request.namespaces, ["n", "other"]);
});

test("encodedEventsTopicExtractor() finds each topic of a batch once", () => {
  const event = (topic: string): Buffer => {
    const fields = [encodeBytesField(1, "id"), encodeVarintField(2, 1), encodeBytesField(3, "x")];
    return encodeBytesField(1, Buffer.concat([...fields, encodeBytesField(4, topic)]));
  };
  assert.deepEqual(encodedEventsTopicExtractor(true)([Buffer.concat(["a", "b", "a"].map(event))]), [
    "a",
    "b",
  ]);
});
