/**
 * The routes that list, redrive and purge dead letters (events that have used up their attempts).
 */
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { DeadLetterBody, deadLetterJson, eventId, topicName } from "../event-json.ts";
import { jsonResponse, ok, route, routeGroup } from "../route.ts";
import { array, integer, object, optional } from "../schema.ts";
import { afterToken, pageLimit, nextToken } from "./event-routes.ts";
import { groupName } from "./group-routes.ts";

const selectedIdsMax = 10_000;
const params = object({ topic: topicName });

const Selector = object(
  {
    group: optional(groupName),
    ids: optional(array(eventId, { minItems: 1, maxItems: selectedIdsMax })),
  },
  { title: "DeadLetterSelector", description: "Without group and ids: all of the topic" },
);

const listDeadLetters = route({
  method: "GET",
  path: "/api/v1/topics/{topic}/dead-letters",
  operation: eventOperations.listDeadLetters,
  summary: "Dead letters with payload, attempts and last error",
  params,
  query: object({
    group: optional(groupName),
    limit: optional(pageLimit),
    after: optional(afterToken),
  }),
  responses: {
    200: jsonResponse(
      "A page",
      object({ items: array(DeadLetterBody), next: optional(nextToken) }),
    ),
  },
  async handle({ params: { topic }, query }, { events }) {
    const { items, ...rest } = await events.listDeadLetters({ topic, ...query });
    return ok({ items: items.map(deadLetterJson), ...rest });
  },
});

const redriveDeadLetters = route({
  method: "POST",
  path: "/api/v1/topics/{topic}/dead-letters/redrive",
  operation: eventOperations.redriveDeadLetters,
  summary: "Deliver dead letters again to their group, from attempt 1",
  params,
  body: Selector,
  isBodyOptional: true,
  responses: { 200: jsonResponse("How many", object({ redriven: integer() })) },
  async handle({ params: { topic }, body }, { events }) {
    return ok({ redriven: await events.redriveDeadLetters({ topic, ...body }) });
  },
});

const purgeDeadLetters = route({
  method: "POST",
  path: "/api/v1/topics/{topic}/dead-letters/purge",
  operation: eventOperations.purgeDeadLetters,
  summary: "Delete dead letters",
  params,
  body: Selector,
  responses: { 200: jsonResponse("How many", object({ purged: integer() })) },
  async handle({ params: { topic }, body }, { events }) {
    return ok({ purged: await events.purgeDeadLetters({ topic, ...body }) });
  },
});

export const deadLetterRoutes = routeGroup("Dead letters", {
  listDeadLetters,
  redriveDeadLetters,
  purgeDeadLetters,
});
