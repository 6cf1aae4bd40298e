import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupLimits } from "../../../engine/events/events-api.ts";
import { groupInfoFromMessage, groupInfoToMessage } from "./convert-groups.ts";
import type { ConsumerGroupMetadataMessage } from "./messages.ts";
import { messageCodecByName } from "./proto-file.ts";

const limits: readonly GroupLimits[] = [
  {},
  { concurrency: 3 },
  { rate: { events: 5, perMs: 1000 } },
  { concurrency: 9, perKey: { tag: "provider", concurrency: 1, rate: { events: 2, perMs: 7 } } },
  { perKey: { tag: "t", rate: { events: 1, perMs: 1 } } },
];

test("groupInfoFromMessage undoes groupInfoToMessage", () => {
  const definition = messageCodecByName("ConsumerGroupMetadata");
  for (const limit of limits) {
    const info = {
      group: "g",
      topic: "t",
      partitions: [0, 1],
      committedOffsets: new Map([
        [0, 5],
        [1, Number.MAX_SAFE_INTEGER],
      ]),
      memberOffsets: new Map([["me", 3]]),
      lastRebalanceAt: 4,
      lag: new Map([
        [0, 1],
        [1, 0],
      ]),
      paused: true,
      limits: limit,
    };
    const message = definition.deserialize(definition.serialize(groupInfoToMessage(info)));
    assert.deepEqual(groupInfoFromMessage(message as ConsumerGroupMetadataMessage), info);
  }
});
