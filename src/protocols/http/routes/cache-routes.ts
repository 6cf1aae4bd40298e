/** The routes that show and set the size and the eviction policy of a namespace's keys. */
import { CronosError } from "../../../base/errors.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { cacheChangeAccessRequest } from "../../../engine/auth/cache-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import { statisticsAccessRequest } from "../../../engine/auth/statistics-request.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { cachePolicies } from "../../../engine/keys/cache-policies.ts";
import { defineRoute, defineRouteGroup, jsonResponseSpec, okResponse } from "../route.ts";
import type { HttpBackend } from "../route.ts";
import { enumSchema, integerSchema, objectSchema, optionalSchema } from "../schema.ts";

const path = "/api/v1/cache";
const maxBytes = integerSchema({ description: "0 means no limit", minimum: 0 });
const policy = enumSchema(cachePolicies);

const Cache = objectSchema(
  {
    maxBytes,
    policy,
    usedBytes: integerSchema({ description: "Measured only while there is a limit" }),
    evictedKeys: integerSchema({ description: "Since the limit was set or the server started" }),
  },
  { title: "Cache" },
);

const getCache = defineRoute({
  method: "GET",
  path,
  summary: "The maximum size of the namespace's keys, its eviction policy and its usage",
  responses: { 200: jsonResponseSpec("The cache", Cache) },
  async handle(_request, backend) {
    const { api, namespace } = permitted(backend, statisticsAccessRequest);
    return okResponse(await api.getCache(namespace));
  },
});

const putCache = defineRoute({
  method: "PUT",
  path,
  summary: "Set the maximum size of the namespace's keys, its eviction policy, or both",
  body: objectSchema(
    { maxBytes: optionalSchema(maxBytes), policy: optionalSchema(policy) },
    { title: "CacheSettings", description: "Omitted settings keep their values" },
  ),
  responses: { 200: jsonResponseSpec("The cache", Cache) },
  async handle({ body }, backend) {
    const { api, namespace } = permitted(backend, cacheChangeAccessRequest);
    await api.setCache(namespace, body);
    return okResponse(await api.getCache(namespace));
  },
});

export const cacheRoutes = defineRouteGroup("Commands", { getCache, putCache });

function permitted({ caller, caches }: HttpBackend, needs: (namespace: string) => AccessRequest) {
  const { account, namespace = globalNamespace.name } = caller ?? {};
  if (account !== undefined) requireAccess(account, needs(namespace));
  if (caches === undefined) throw new CronosError("NOT_FOUND", "This server has no keys");
  return { api: caches(), namespace };
}
