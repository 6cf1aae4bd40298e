/** Checks the options of a subscription, and converts them for the model. */
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { WithTopicRef } from "../../models/events/messages/topic-ref.ts";
import { checkGroupJoinable } from "./bound-groups.ts";
import type { EncodedSubscribeOptions } from "./encoded-events.ts";
import type { StartPosition } from "./events-api.ts";

export const SUBSCRIPTION_CREDITS_MAX = 100_000;
const BATCH_SIZE_MAX = 1000;
const SUBSCRIPTION_ID_CHARACTERS_MAX = 255;

export function toSubscribeRequest(
  options: WithTopicRef<EncodedSubscribeOptions>,
): SubscribeRequest {
  const { credits, batchSize, from = "earliest" } = options;
  if (credits !== undefined)
    checkPositiveIntegerUpTo("Subscription credits", credits, SUBSCRIPTION_CREDITS_MAX);
  if (batchSize !== undefined)
    checkPositiveIntegerUpTo("Subscription batchSize", batchSize, BATCH_SIZE_MAX);
  checkSubscriptionId(options.subscriptionId);
  checkWellFormedUnicode("Group", options.group);
  checkGroupJoinable(options.group, options.topic);
  return {
    topic: options.topic,
    group: options.group === "" ? undefined : options.group,
    partition: options.partition,
    from: seekTarget(from),
    replay: options.replay === true,
    credits,
    subscriptionId: options.subscriptionId === "" ? undefined : options.subscriptionId,
    batchSize,
    handlers: undefined,
    heldIds: undefined,
  };
}

function seekTarget(from: StartPosition): SubscribeRequest["from"] {
  if (from === "earliest" || from === "latest") return from;
  if (Number.isInteger(from) && from >= 0 && from <= KEY_U48_MAX) return { offset: from };
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Subscription start must be "earliest", "latest" or an offset: got ${from}`,
  );
}

function checkSubscriptionId(id: string | undefined): void {
  if (id === undefined) return;
  if (typeof id === "string" && id.length <= SUBSCRIPTION_ID_CHARACTERS_MAX) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Subscription id must be a string of at most ${SUBSCRIPTION_ID_CHARACTERS_MAX} characters`,
  );
}

export function checkPositiveIntegerUpTo(name: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `${name} must be an integer from 1 to ${max}: got ${value}`,
  );
}
