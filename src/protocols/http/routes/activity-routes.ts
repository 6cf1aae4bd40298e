/** The routes that show user activity: the audit log and the running queries. */
import { CronosError } from "../../../base/errors.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { eventIdSchema, topicNameSchema } from "../event-json.ts";
import { requireMonitor } from "../monitor/monitor-of.ts";
import {
  jsonResponseSpec,
  okResponse,
  queriesPath,
  defineRoute,
  defineRouteGroup,
} from "../route.ts";
import {
  arraySchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import { afterPageTokenSchema, pageLimitSchema, nextPageTokenSchema } from "./event-routes.ts";
import { groupNameSchema } from "./group-routes.ts";

const QUERIES_MAX = 1000;
const TEXT_CHARACTERS_MAX = 4000;

const Change = objectSchema(
  {
    time: integerSchema(),
    user: stringSchema(),
    operation: stringSchema({ description: "A few plain words, such as: paused the group" }),
    topic: optionalSchema(stringSchema()),
    group: optionalSchema(stringSchema()),
    id: optionalSchema(stringSchema({ description: "Id of the event, if one was named" })),
    detail: optionalSchema(stringSchema()),
  },
  { title: "OperatorChange" },
);

const listChanges = defineRoute({
  method: "GET",
  path: "/api/v1/changes",
  operation: eventOperations.listGroups,
  summary: "Audit log of pauses, moves, deletions and configuration changes, newest first",
  query: objectSchema({
    topic: optionalSchema(topicNameSchema),
    group: optionalSchema(groupNameSchema),
    id: optionalSchema(eventIdSchema),
    limit: optionalSchema(pageLimitSchema),
    after: optionalSchema(afterPageTokenSchema),
  }),
  responses: {
    200: jsonResponseSpec(
      "A page",
      objectSchema({ changes: arraySchema(Change), next: optionalSchema(nextPageTokenSchema) }),
    ),
  },
  async handle({ query }, backend) {
    const page = await requireMonitor(backend).changes(query);
    const changes = page.changes.map(({ time, user, operation, topic, group, ids, detail }) => {
      const id = query.id ?? (ids?.length === 1 ? ids[0] : undefined);
      return { time, user, operation, topic, group, id, detail };
    });
    return okResponse({ ...page, changes });
  },
});

const Query = objectSchema(
  {
    id: integerSchema({ description: "For KILL QUERY" }),
    text: stringSchema({ description: "Without passwords; at most 4000 characters" }),
    database: stringSchema(),
    startedAt: integerSchema(),
    user: stringSchema({
      description: "The user, or api key and its name; empty for internal queries",
    }),
    client: stringSchema({ description: "Its address" }),
  },
  { title: "RunningQuery" },
);

const listQueries = defineRoute({
  method: "GET",
  path: queriesPath,
  tag: "Time series",
  summary: "Running time-series queries, with user and client, oldest first",
  responses: {
    200: jsonResponseSpec(
      "Own queries, and those on readable databases",
      objectSchema({ queries: arraySchema(Query) }),
    ),
  },
  async handle(_request, { queries: registry, asker, clock }) {
    if (registry === undefined) {
      throw new CronosError("NOT_FOUND", "This server has no time series");
    }
    const visible = asker === undefined ? registry.list() : registry.visibleTo(asker());
    const queries = visible.slice(0, QUERIES_MAX).map((query) => {
      const { id, text, database, user = "", client = "" } = query;
      const startedAt = Math.round(clock.now() - registry.age(query));
      const shown = text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed();
      return { id, text: shown, database, startedAt, user, client };
    });
    return okResponse({ queries });
  },
});

export const activityRoutes = defineRouteGroup("Monitor", { listChanges, listQueries });
