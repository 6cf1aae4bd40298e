/**
 * The routes that manage limits and quotas. They are exempt from limits, so that administrators
 * cannot lock themselves out.
 */
import { CronosError } from "../../../base/errors.ts";
import { adminAccessRequest } from "../../../engine/auth/admin-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import {
  limitSubjectKindNames,
  limitDefinitions,
  limitNames,
} from "../../../engine/limits/limit-names.ts";
import type { LimitName } from "../../../engine/limits/limit-names.ts";
import { limitsVisibleToPrincipal } from "../../../engine/operations/visible-limits.ts";
import type { LimitEnforcer } from "../../../engine/limits/limits.ts";
import type { HttpBackend } from "../route.ts";
import {
  jsonResponseSpec,
  limitsPath,
  okResponse,
  defineRoute,
  defineRouteGroup,
} from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { OptionalSchema } from "../schema.ts";

const subjectFields = {
  kind: enumSchema(limitSubjectKindNames),
  name: stringSchema({ description: "For an API key: DATABASE/KEY", minLength: 1 }),
};

const Limit = objectSchema(
  {
    ...subjectFields,
    limit: enumSchema(limitNames),
    max: integerSchema(),
    used: integerSchema({ description: "Current usage; for a rate, in the last second" }),
    refused: integerSchema({
      description: "Since this node became the leader, or the server started",
    }),
  },
  { title: "Limit" },
);
const LimitList = objectSchema({ limits: arraySchema(Limit) }, { title: "LimitList" });

const valueFields = Object.fromEntries(
  limitNames.map((limit) => {
    const description = `For ${limitDefinitions[limit].kinds.join(", ")}`;
    return [limit, optionalSchema(integerSchema({ description, minimum: 1 }))];
  }),
) as Record<LimitName, OptionalSchema<number>>;

const listLimits = defineRoute({
  method: "GET",
  path: limitsPath,
  isUnlimited: true,
  summary: "Limits with their usage and rejections: all, or those that apply to the caller",
  responses: { 200: jsonResponseSpec("By kind, name and limit", LimitList) },
  async handle(_request, { limits, sender, seriesAccess: access }) {
    if (limits === undefined) return okResponse({ limits: [] });
    if (sender === undefined || access === undefined)
      return okResponse({ limits: await limits.listInSlices() });
    return okResponse({ limits: await limitsVisibleToPrincipal(sender, { limits, access }) });
  },
});

const putLimits = defineRoute({
  method: "PUT",
  path: `${limitsPath}/{kind}/{name}`,
  isUnlimited: true,
  summary: "Replace the limits of a user, an API key, a namespace or a database",
  params: objectSchema(subjectFields),
  body: objectSchema(valueFields, {
    title: "LimitValues",
    description: "Omitted limits do not apply",
  }),
  responses: { 200: jsonResponseSpec("Its limits", LimitList) },
  async handle({ params, body }, backend) {
    return okResponse({ limits: await changeable(backend).set(params, body) });
  },
});

const deleteLimits = defineRoute({
  method: "DELETE",
  path: `${limitsPath}/{kind}/{name}`,
  isUnlimited: true,
  summary: "Remove all limits of a user, an API key, a namespace or a database",
  params: objectSchema(subjectFields),
  responses: {
    200: jsonResponseSpec("Whether it had any", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params }, backend) {
    return okResponse({ deleted: await changeable(backend).remove(params) });
  },
});

export const limitRoutes = defineRouteGroup("Limits", { listLimits, putLimits, deleteLimits });

function changeable({ limits, sender }: HttpBackend): LimitEnforcer {
  if (sender?.account !== undefined)
    requireAccess(sender.account, adminAccessRequest("config|set"));
  if (limits !== undefined) return limits;
  throw new CronosError("NOT_FOUND", "This server has no limits");
}
