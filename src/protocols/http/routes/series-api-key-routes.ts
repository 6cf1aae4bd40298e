/**
 * The routes that manage the API keys of time-series databases. They require all time-series
 * permissions, and correspond to InfluxQL's CREATE, SHOW and DROP API KEY.
 */
import { CronosError } from "../../../base/errors.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const database = stringSchema({ description: "Name of the database of time series" });
const access = enumSchema(["read", "write"], { description: "What the key permits" });
const pattern = stringSchema({
  description: "Regular expression (RE2) of the measurements it permits; absent: all",
});

const NewKey = objectSchema(
  { name: stringSchema(), access, pattern: optionalSchema(pattern) },
  { title: "NewKey" },
);
const CreatedKey = objectSchema(
  {
    name: stringSchema(),
    key: stringSchema({ description: "The key; it is returned only this once" }),
  },
  { title: "CreatedKey" },
);
const KeyInfo = objectSchema(
  { name: stringSchema(), access, pattern: optionalSchema(pattern), createdAt: integerSchema() },
  { title: "ApiKey" },
);

const path = "/api/v1/series/databases/{database}/keys";

const createSeriesKey = defineRoute({
  method: "POST",
  path,
  summary: "Create an API key",
  params: objectSchema({ database }),
  body: NewKey,
  responses: { 201: jsonResponseSpec("The key", CreatedKey) },
  async handle({ params, body }, backend) {
    const { name, access: granted, pattern: limit } = body;
    const key = await keysOf(backend).create({
      name,
      database: params.database,
      access: granted === "read" ? "READ" : "WRITE",
      ...(limit === undefined ? {} : { pattern: limit }),
    });
    return { status: 201, body: { name, key } };
  },
});

const listSeriesKeys = defineRoute({
  method: "GET",
  path,
  summary: "The API keys of a database, without the keys themselves",
  params: objectSchema({ database }),
  responses: {
    200: jsonResponseSpec(
      "In the order of their creation",
      objectSchema({ keys: arraySchema(KeyInfo) }),
    ),
  },
  async handle({ params }, backend) {
    const keys = keysOf(backend)
      .list(params.database)
      .map(({ created, ...key }) => {
        return { ...key, access: key.access === "READ" ? "read" : "write", createdAt: created };
      });
    return okResponse({ keys });
  },
});

const revokeSeriesKey = defineRoute({
  method: "DELETE",
  path: `${path}/{name}`,
  summary: "Revoke an API key, from the next request on",
  params: objectSchema({ database, name: stringSchema() }),
  responses: { 200: jsonResponseSpec("It existed", objectSchema({ deleted: booleanSchema() })) },
  async handle({ params }, backend) {
    await keysOf(backend).drop(params.database, params.name);
    return okResponse({ deleted: true });
  },
});

export const seriesApiKeyRoutes = defineRouteGroup("Time series", {
  createSeriesKey,
  listSeriesKeys,
  revokeSeriesKey,
});

function keysOf({ seriesKeys }: HttpBackend): NonNullable<HttpBackend["seriesKeys"]> {
  if (seriesKeys !== undefined) return seriesKeys;
  throw new CronosError("NOT_FOUND", "This server has no time series");
}
