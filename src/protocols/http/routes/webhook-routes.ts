/** The routes that manage webhooks, with which the server posts a group's events to a URL. */
import { CronosError } from "../../../base/errors.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { topicNameSchema } from "../event-json.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  recordSchema,
  stringSchema,
} from "../schema.ts";
import { groupNameSchema } from "./group-routes.ts";

const path = "/api/v1/topics/{topic}/groups/{group}/webhook";
const params = objectSchema({ topic: topicNameSchema, group: groupNameSchema });

const Webhook = objectSchema(
  {
    topic: stringSchema(),
    group: stringSchema(),
    url: stringSchema({ description: "Without its password" }),
    secret: optionalSchema(stringSchema({ description: "Only in the response that created it" })),
    concurrency: integerSchema(),
    timeoutMs: integerSchema(),
    storeResult: optionalSchema(booleanSchema()),
    headerNames: optionalSchema(
      arraySchema(stringSchema(), { description: "Custom headers, without values" }),
    ),
    user: optionalSchema(
      stringSchema({
        description: "The user whose permissions apply; absent: the server's",
      }),
    ),
    status: stringSchema({ description: "running, or stopped: and the reason" }),
  },
  { title: "Webhook" },
);

const putWebhook = defineRoute({
  method: "PUT",
  path,
  summary: "Post each due event of a group to a URL, signed; the group is created if it is new",
  params,
  body: objectSchema({
    url: stringSchema({ description: "Its host must be in --webhook-hosts" }),
    secret: optionalSchema(
      stringSchema({ description: "whsec_ and base64; default: the present one, or a new one" }),
    ),
    concurrency: optionalSchema(
      integerSchema({ description: "Concurrent requests; default 8", minimum: 1, maximum: 256 }),
    ),
    timeoutMs: optionalSchema(
      integerSchema({ description: "Per request; default 15000", minimum: 1, maximum: 600_000 }),
    ),
    storeResult: optionalSchema(
      booleanSchema({ description: "Keep the response body as the job's result; default false" }),
    ),
    headers: optionalSchema(
      recordSchema(stringSchema(), { description: "Sent with each request; default none" }),
    ),
  }),
  responses: { 200: jsonResponseSpec("The webhook", Webhook) },
  async handle({ params: name, body }, backend) {
    const { webhooks, caller } = webhooksOf(backend);
    return okResponse(await webhooks.put(caller, name, body));
  },
});

const deleteWebhook = defineRoute({
  method: "DELETE",
  path,
  operation: eventOperations.createGroup,
  summary: "Delete a webhook; the events of its group then wait",
  params,
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params: name }, backend) {
    const { webhooks, caller } = webhooksOf(backend);
    return okResponse({ deleted: await webhooks.delete(caller, name) });
  },
});

const listWebhooks = defineRoute({
  method: "GET",
  path: "/api/v1/webhooks",
  operation: eventOperations.listGroups,
  summary: "The webhooks of the namespace",
  responses: {
    200: jsonResponseSpec(
      "Without their secrets",
      objectSchema({ webhooks: arraySchema(Webhook) }),
    ),
  },
  async handle(_request, backend) {
    const { webhooks, caller } = webhooksOf(backend);
    return okResponse({ webhooks: await webhooks.list(caller) });
  },
});

export const webhookRoutes = defineRouteGroup("Webhooks", {
  putWebhook,
  deleteWebhook,
  listWebhooks,
});

function webhooksOf({ webhooks, caller }: HttpBackend) {
  if (webhooks === undefined) throw new CronosError("NOT_FOUND", "This server has no webhooks");
  return { webhooks, caller: caller ?? { account: undefined, namespace: globalNamespace.name } };
}
