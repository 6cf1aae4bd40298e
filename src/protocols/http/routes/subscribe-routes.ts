/**
 * The routes that subscribe to a topic with Server-Sent Events, and that ack or nack deliveries by
 * their id.
 */
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { DELAY_MS_MAX } from "../../../engine/events/check-delay.ts";
import type { EncodedSubscribeOptions } from "../../../engine/events/encoded-events.ts";
import { resumeIdField } from "../../../engine/events/resume-position-tracker.ts";
import {
  deliveryOperations,
  eventOperations,
} from "../../../engine/operations/event-operations.ts";
import { checkTextSize, RESULT_BYTES_MAX } from "../../../models/events/results/result-row.ts";
import { DeliverySchema, topicNameSchema } from "../event-json.ts";
import { toPayloadText } from "../json-payload.ts";
import { SubscriptionStream } from "../subscription-stream.ts";
import { groupNameSchema } from "./group-routes.ts";
import { publishBytesMax } from "./publish-routes.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  unionSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const settledIdsMax = 10_000;
const creditsMax = 100_000;
const errorCharsMax = 1_000;

const deliveryId = stringSchema({
  description: "Id of the delivery",
  minLength: 1,
  maxLength: 1_000,
});
const deliveryParams = objectSchema({ deliveryId });
const nackError = stringSchema({
  description: "Kept in the dead letter",
  maxLength: errorCharsMax,
});

const waitMs = (description: string) => {
  return integerSchema({ description, minimum: 0, maximum: DELAY_MS_MAX });
};

const textOrJson = (description: string) => {
  return anyJsonSchema({
    description: `${description}. A value that is not text is stored as JSON`,
  });
};

const Settled = objectSchema({
  committedOffset: integerSchema({
    description: "The group's position in the delivery's partition: all before it is acknowledged",
  }),
});

const subscribe = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/subscribe",
  operation: eventOperations.subscribe,
  summary: "Due events as Server-Sent Events, until the client disconnects",
  params: objectSchema({ topic: topicNameSchema }),
  query: objectSchema({
    group: optionalSchema(groupNameSchema),
    partition: optionalSchema(
      integerSchema({ description: "One partition; default all", minimum: 0 }),
    ),
    from: optionalSchema(
      unionSchema(enumSchema(["earliest", "latest"]), integerSchema({ minimum: 0 }), {
        description: "Start of a group without a position: earliest, latest or an existing offset",
      }),
    ),
    replay: optionalSchema(
      booleanSchema({ description: "Move the group to from even if it has a position" }),
    ),
    credits: optionalSchema(
      integerSchema({
        description:
          "Maximum unacknowledged deliveries; default: a few, and more for a fast consumer",
        minimum: 1,
        maximum: creditsMax,
      }),
    ),
    handlers: optionalSchema(
      integerSchema({
        description:
          "Events that the client processes at once, in order of arrival; others wait in " +
          "its buffer. Default 1",
        minimum: 1,
        maximum: creditsMax,
      }),
    ),
    subscriptionId: optionalSchema(
      stringSchema({
        description: "Member name; replaces a subscription that has it",
        minLength: 1,
      }),
    ),
  }),
  responses: {
    200: {
      description:
        "Messages `delivery` (data is the schema), `revoked` (deliveryId, reason) when one was " +
        "revoked, then `end` if the server ends the stream",
      content: { "text/event-stream": DeliverySchema.json },
    },
  },
  async handle({ params: { topic }, query, lastEventId, address }, backend) {
    const resumed = lastEventId === "" ? {} : { resumeId: lastEventId };
    const stream = await open({ topic, ...query, ...resumed, address }, backend);
    return {
      status: 200,
      body: stream.body,
      contentType: "text/event-stream",
      finish: () => stream.finish(),
      abandon: () => stream.abandon(),
    };
  },
});

async function open(
  options: EncodedSubscribeOptions & { readonly address: string },
  { encoded, clock }: HttpBackend,
): Promise<SubscriptionStream> {
  try {
    return await SubscriptionStream.open(encoded, options, clock);
  } catch (thrown) {
    if (!isCronosError(thrown) || thrown.details["field"] !== resumeIdField) throw thrown;
    const expected = `the id of a message from topic ${options.topic}, subscribed without a group`;
    throw invalidFieldError("header Last-Event-ID", options.resumeId, expected);
  }
}

const acknowledgeDelivery = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/{deliveryId}/ack",
  operation: deliveryOperations.ack,
  summary: "Acknowledge a delivery; the response comes when that is durable",
  params: deliveryParams,
  body: objectSchema({ result: optionalSchema(textOrJson("The event's result, up to 1 MiB")) }),
  isBodyOptional: true,
  bodyBytesMax: publishBytesMax,
  responses: { 200: jsonResponseSpec("Acknowledged", Settled) },
  async handle({ params, body: { result } }, { encoded }) {
    const stored = result === undefined ? {} : { result: toPayloadText(result, "body.result") };
    checkTextSize("Result", stored.result, RESULT_BYTES_MAX);
    const committedOffset = await encoded.settleEncoded(params.deliveryId, { ok: true, ...stored });
    return okResponse({ committedOffset });
  },
});

const rejectDelivery = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/{deliveryId}/nack",
  operation: deliveryOperations.nack,
  summary: "Reject a delivery: it is retried after the backoff, or becomes a dead letter",
  params: deliveryParams,
  body: objectSchema({
    error: optionalSchema(nackError),
    stack: optionalSchema(
      stringSchema({ description: "Where it failed; a dead letter keeps 8 KiB of it" }),
    ),
    delayMs: optionalSchema(waitMs("Wait before the next attempt, instead of the topic's backoff")),
    final: optionalSchema(
      booleanSchema({ description: "Make it a dead letter without further attempts" }),
    ),
  }),
  isBodyOptional: true,
  responses: { 200: jsonResponseSpec("Rejected", Settled) },
  async handle({ params, body: { error = "", stack, delayMs, final } }, { encoded }) {
    const delay = delayMs === undefined ? {} : { delayMs };
    const last = final === true ? { isFinal: true } : {};
    const outcome = { ok: false, error, ...(stack ? { stack } : {}), ...delay, ...last } as const;
    return okResponse({ committedOffset: await encoded.settleEncoded(params.deliveryId, outcome) });
  },
});

const postponeDelivery = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/{deliveryId}/postpone",
  operation: deliveryOperations.postpone,
  summary: "Postpone a delivery: it is redelivered after a delay, as the same attempt",
  params: deliveryParams,
  body: objectSchema({
    delayMs: waitMs("Time until it is delivered again"),
    key: optionalSchema(
      booleanSchema({ description: "Postpone all events of its key; needs a perKey limit" }),
    ),
  }),
  responses: { 200: jsonResponseSpec("Postponed", Settled) },
  async handle({ params, body: { delayMs, key: postponesKey = false } }, { encoded }) {
    const outcome = { ok: false, error: "", delayMs, isPostponed: true, postponesKey } as const;
    return okResponse({ committedOffset: await encoded.settleEncoded(params.deliveryId, outcome) });
  },
});

const extendDelivery = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/{deliveryId}/extend",
  operation: deliveryOperations.extend,
  summary: "Extend the time to acknowledge a delivery",
  params: deliveryParams,
  body: objectSchema({
    ms: optionalSchema(
      waitMs("New time to acknowledge, from now on; default the topic's ackTimeoutMs"),
    ),
  }),
  isBodyOptional: true,
  responses: {
    200: jsonResponseSpec(
      "Extended",
      objectSchema({ ms: integerSchema({ description: "Time left to acknowledge" }) }),
    ),
  },
  async handle({ params, body }, { encoded }) {
    return okResponse({ ms: await encoded.extendEncoded(params.deliveryId, body.ms) });
  },
});

const reportProgress = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/{deliveryId}/progress",
  operation: eventOperations.reportProgress,
  summary: "Report the progress of a delivery",
  params: deliveryParams,
  body: objectSchema({ progress: textOrJson("Replaces the previous report, up to 16 KiB") }),
  responses: { 200: jsonResponseSpec("Stored", objectSchema({})) },
  async handle({ params, body }, { events }) {
    await events.reportProgress(params.deliveryId, toPayloadText(body.progress, "body.progress"));
    return okResponse({});
  },
});

const acknowledgeDeliveries = defineRoute({
  method: "POST",
  path: "/api/v1/deliveries/ack",
  operation: deliveryOperations.ack,
  summary: "Acknowledge many deliveries at once",
  body: objectSchema({
    deliveryIds: arraySchema(deliveryId, { minItems: 1, maxItems: settledIdsMax }),
  }),
  responses: {
    200: jsonResponseSpec(
      "The result",
      objectSchema({
        acknowledged: integerSchema(),
        errors: arraySchema(objectSchema({ deliveryId: stringSchema(), message: stringSchema() })),
      }),
    ),
  },
  async handle({ body: { deliveryIds } }, backend) {
    const errors = (await Promise.all(deliveryIds.map((id) => settle(id, backend)))).flat();
    return okResponse({ acknowledged: deliveryIds.length - errors.length, errors });
  },
});

export const subscribeRoutes = defineRouteGroup("Subscribe", {
  subscribe,
  acknowledgeDelivery,
  rejectDelivery,
  postponeDelivery,
  extendDelivery,
  reportProgress,
  acknowledgeDeliveries,
});

async function settle(
  id: string,
  { encoded }: HttpBackend,
): Promise<{ deliveryId: string; message: string }[]> {
  try {
    await encoded.settleEncoded(id, { ok: true });
    return [];
  } catch (thrown) {
    const error = toCronosError(thrown);
    // An error that is not specific to this delivery fails the whole request.
    if (error.kind !== "request") throw error;
    return [{ deliveryId: id, message: error.message }];
  }
}
