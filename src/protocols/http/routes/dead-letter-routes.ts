/**
 * The routes that list, redrive and purge dead letters (events that have used up their attempts).
 */
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { DeadLetterBody, deadLetterJson, eventIdSchema, topicNameSchema } from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, integer, object, optional } from "../schema.ts";
import { afterTokenSchema, pageLimitSchema, nextTokenSchema } from "./event-routes.ts";
import { groupNameSchema } from "./group-routes.ts";

const selectedIdsMax = 10_000;
const params = object({ topic: topicNameSchema });

const Selector = object(
  {
    group: optional(groupNameSchema),
    ids: optional(array(eventIdSchema, { minItems: 1, maxItems: selectedIdsMax })),
  },
  { title: "DeadLetterSelector", description: "Without group and ids: all of the topic" },
);

const listDeadLetters = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/dead-letters",
  operation: eventOperations.listDeadLetters,
  summary: "Dead letters with payload, attempts and last error",
  params,
  query: object({
    group: optional(groupNameSchema),
    limit: optional(pageLimitSchema),
    after: optional(afterTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      object({ items: array(DeadLetterBody), next: optional(nextTokenSchema) }),
    ),
  },
  async handle({ params: { topic }, query }, { events }) {
    const { items, ...rest } = await events.listDeadLetters({ topic, ...query });
    return okResponse({ items: items.map(deadLetterJson), ...rest });
  },
});

const redriveDeadLetters = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/dead-letters/redrive",
  operation: eventOperations.redriveDeadLetters,
  summary: "Deliver dead letters again to their group, from attempt 1",
  params,
  body: Selector,
  isBodyOptional: true,
  responses: { 200: jsonResponseSpec("How many", object({ redriven: integer() })) },
  async handle({ params: { topic }, body }, { events }) {
    return okResponse({ redriven: await events.redriveDeadLetters({ topic, ...body }) });
  },
});

const purgeDeadLetters = defineRoute({
  method: "POST",
  path: "/api/v1/topics/{topic}/dead-letters/purge",
  operation: eventOperations.purgeDeadLetters,
  summary: "Delete dead letters",
  params,
  body: Selector,
  responses: { 200: jsonResponseSpec("How many", object({ purged: integer() })) },
  async handle({ params: { topic }, body }, { events }) {
    return okResponse({ purged: await events.purgeDeadLetters({ topic, ...body }) });
  },
});

export const deadLetterRoutes = defineRouteGroup("Dead letters", {
  listDeadLetters,
  redriveDeadLetters,
  purgeDeadLetters,
});
