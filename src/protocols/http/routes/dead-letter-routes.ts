/**
 * The routes that list, redrive and purge dead letters (events that have used up their attempts).
 */
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import {
  DeadLetterSchema,
  deadLetterToJson,
  eventIdSchema,
  topicNameSchema,
} from "../event-json.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { arraySchema, integerSchema, objectSchema, optionalSchema } from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { groupNameSchema } from "./group-routes.ts";

const selectedIdsMax = 10_000;
const params = objectSchema({ topic: topicNameSchema });

const Selector = objectSchema(
  {
    group: optionalSchema(groupNameSchema),
    ids: optionalSchema(arraySchema(eventIdSchema, { minItems: 1, maxItems: selectedIdsMax })),
  },
  { title: "DeadLetterSelector", description: "Without group and ids: all of the topic" },
);

const listDeadLetters = defineRoute({
  method: "GET",
  path: "/api/v1/topics/{topic}/dead-letters",
  operation: eventOperations.listDeadLetters,
  summary: "Dead letters with payload, attempts and last error",
  params,
  query: objectSchema({
    group: optionalSchema(groupNameSchema),
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({
        items: arraySchema(DeadLetterSchema),
        next: optionalSchema(nextPageTokenSchema),
      }),
    ),
  },
  async handle({ params: { topic }, query }, { events }) {
    const { items, ...rest } = await events.listDeadLetters({ topic, ...query });
    return okResponse({ items: items.map(deadLetterToJson), ...rest });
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
  responses: { 200: jsonResponseSpec("How many", objectSchema({ redriven: integerSchema() })) },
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
  responses: { 200: jsonResponseSpec("How many", objectSchema({ purged: integerSchema() })) },
  async handle({ params: { topic }, body }, { events }) {
    return okResponse({ purged: await events.purgeDeadLetters({ topic, ...body }) });
  },
});

export const deadLetterRoutes = defineRouteGroup("Dead letters", {
  listDeadLetters,
  redriveDeadLetters,
  purgeDeadLetters,
});
