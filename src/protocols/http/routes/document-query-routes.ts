/**
 * The routes that query, update and delete documents by filter. Each query has a GET route with URL
 * parameters and, for long queries, a POST route with the same fields in the body.
 */
import type { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { FindRequest } from "../../../engine/documents/documents-api.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import { printExtendedJson } from "../../../bson/extended-json.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import type {
  OperationArguments,
  OperationDefinition,
} from "../../../engine/operations/operation.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { isReplacement } from "../../../mql/update/compile-update.ts";
import { documentResponse, jsonContentType } from "../documents/document-response.ts";
import {
  toBodySchema,
  bucketParams,
  DocumentSchema,
  filterFields,
  findFields,
  formatFields,
  jsonStyleFields,
  UpdateResultSchema,
  jsonFieldNames,
  queryOptionFields,
  jsonStyleOf,
} from "../documents/document-schemas.ts";
import { ndjsonContentType, streamDocuments } from "../documents/document-stream.ts";
import { openScopedDocuments } from "../documents/http-documents.ts";
import type { ScopedDocuments } from "../documents/http-documents.ts";
import type { PagedQuery } from "../documents/page-cursors.ts";
import { RequestFields } from "../documents/request-fields.ts";
import type { Route, RouteResult, Routes } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { anyJsonValue, array, boolean, integer, object, optional, string } from "../schema.ts";
import type { Schema } from "../schema.ts";
import { nextTokenSchema } from "./event-routes.ts";

const bucketPath = "/api/v1/buckets/{bucket}";

interface QueryRequest {
  readonly bucket: string;
  readonly fields: RequestFields;
  readonly form: { readonly json?: string; readonly format?: string };
  readonly accept: string;
}

type QueryHandler = (asked: QueryRequest, place: ScopedDocuments) => Promise<RouteResult>;

interface QueryDefinition {
  readonly name: string;
  readonly operation: OperationDefinition;
  readonly argumentsOf?: (fields: RequestFields) => OperationArguments;
  readonly summary: string;
  readonly fields: Readonly<Record<string, Schema<unknown>>>;
  /** The response format parameters, which are in the URL even for POST. */
  readonly form: Readonly<Record<string, Schema<string>>>;
  readonly responses: Route["responses"];
  readonly answer: QueryHandler;
}

/** Defines a GET route that reads the query's fields from the URL. */
function getRoute(path: string, question: QueryDefinition): Routes {
  const { name, operation, argumentsOf, summary, fields, form, responses, answer } = question;
  const served = defineRoute({
    method: "GET",
    path,
    operation,
    summary,
    params: bucketParams,
    query: object({ ...fields, ...form }) as Schema<QueryRequest["form"]>,
    responses,
    argumentsOf: ({ query }) => argumentsOf?.(RequestFields.fromQuery(query, jsonFieldNames)) ?? [],
    async handle({ params: { bucket }, query, accept }, backend) {
      const given = RequestFields.fromQuery(query, jsonFieldNames);
      return answer({ bucket, fields: given, form: query, accept }, openScopedDocuments(backend));
    },
  });
  return { [name]: served };
}

/** Defines a POST route that reads the query's fields from the body. */
function postRoute(path: string, question: QueryDefinition): Routes {
  const { name, operation, argumentsOf, summary, fields, form, responses, answer } = question;
  const served = defineRoute({
    method: "POST",
    path,
    operation,
    summary,
    params: bucketParams,
    query: object(form) as Schema<QueryRequest["form"]>,
    body: toBodySchema(fields, `${name[0]?.toUpperCase()}${name.slice(1)}`),
    isBodyOptional: Object.values(fields).every(({ isOptional }) => isOptional === true),
    bodyForm: "text",
    responses,
    argumentsOf: ({ body }) =>
      argumentsOf?.(RequestFields.fromBody(body, Object.keys(fields))) ?? [],
    async handle({ params: { bucket }, query, body, accept }, backend) {
      const given = RequestFields.fromBody(body, Object.keys(fields));
      return answer({ bucket, fields: given, form: query, accept }, openScopedDocuments(backend));
    },
  });
  return { [name]: served };
}

/** Defines both routes for a query. `postedName` is the operationId of the POST route. */
function getAndPostRoutes(
  paths: { readonly get: string; readonly post: string; readonly postedName: string },
  question: QueryDefinition,
): Routes {
  const summary = `${question.summary}; parameters in the body`;
  return {
    ...getRoute(`${bucketPath}/${paths.get}`, question),
    ...postRoute(`${bucketPath}/${paths.post}`, { ...question, name: paths.postedName, summary }),
  };
}

function optionsIn(fields: RequestFields) {
  const hint = fields.value("hint");
  return {
    collation: fields.document("collation"),
    hint: isDocument(hint) ? hint : fields.text("hint"),
    maxTimeMs: fields.count("maxTimeMs"),
  };
}

function findRequest(bucket: string, fields: RequestFields): FindRequest {
  const limit = fields.count("limit") ?? 0;
  return {
    bucket,
    ...optionsIn(fields),
    filter: fields.document("filter"),
    sort: fields.document("sort"),
    projection: fields.document("projection"),
    skip: fields.count("skip"),
    limit: limit === 0 ? undefined : limit,
  };
}

const documentsAnswer = {
  200: {
    description: "The documents; one per line in NDJSON. Every page but the last has next",
    content: {
      "application/json": object({
        documents: array(DocumentSchema),
        next: optional(nextTokenSchema),
      }).json,
      [ndjsonContentType]: DocumentSchema.json,
    },
  },
};

const find: QueryHandler = async ({ bucket, fields, form, accept }, place) => {
  const after = fields.text("after");
  const pageSize = fields.count("pageSize", 1);
  if ((pageSize ?? after) !== undefined && form.format === "ndjson") {
    throw invalidFieldError("query.format", form.format, "json, the only format with pages");
  }
  if (after !== undefined) {
    checkNextPage(fields);
    const query = place.cursors.take(after, place, bucket);
    return answerPage(place, { ...query, pageSize: pageSize ?? query.pageSize }, form);
  }
  const cursor = await place.documents.find(place.context, findRequest(bucket, fields));
  if (pageSize !== undefined) {
    return answerPage(place, { bucket, cursor, place, pageSize, ahead: [] }, form);
  }
  return streamDocuments(place, cursor, {
    isNdjson: isNdjson(form, accept),
    style: jsonStyleOf(form),
  });
};

/**
 * Rejects all fields except `after` and `pageSize`, because the request for the first page fixed
 * the query.
 */
function checkNextPage(fields: RequestFields): void {
  const others = Object.keys(findFields).filter((name) => name !== "after" && name !== "pageSize");
  const other = others.find((name) => fields.has(name));
  if (other !== undefined)
    throw invalidFieldError(other, undefined, "only pageSize together with after");
}

function isNdjson({ format }: QueryRequest["form"], accept: string): boolean {
  return format === undefined ? accept.includes(ndjsonContentType) : format === "ndjson";
}

async function answerPage(
  { cursors }: ScopedDocuments,
  query: PagedQuery,
  form: QueryRequest["form"],
): Promise<RouteResult> {
  const page = await cursors.page(query);
  const documents = page.documents.map((each) => printExtendedJson(each, jsonStyleOf(form)));
  const rest = page.next === undefined ? "" : `,"next":"${page.next}"`;
  const body = `{"documents":[${documents.join(",")}]${rest}}`;
  return { status: 200, body, contentType: jsonContentType };
}

const countAll: QueryHandler = async ({ bucket, fields }, place) => {
  const request = findRequest(bucket, fields);
  return okResponse({ count: await place.settled(place.documents.count(place.context, request)) });
};

const distinctValues: QueryHandler = async ({ bucket, fields, form }, place) => {
  const path = fields.required("field", fields.text("field"));
  const request = { ...findRequest(bucket, fields), path };
  const values = await place.settled(place.documents.distinct(place.context, request));
  return documentResponse({ values: { values }, ...jsonStyleOf(form) });
};

const aggregate: QueryHandler = async ({ bucket, fields, form, accept }, place) => {
  const pipeline = fields.required("pipeline", fields.array("pipeline"));
  if (documentOperations.aggregate.writes([pipeline])) await place.context.room();
  const request = { bucket, pipeline, let: fields.document("let"), ...optionsIn(fields) };
  const cursor = await place.documents.aggregate(place.context, request);
  return streamDocuments(place, cursor, {
    isNdjson: isNdjson(form, accept),
    style: jsonStyleOf(form),
  });
};

const queries: Routes = {
  ...getAndPostRoutes(
    { get: "documents", post: "find", postedName: "postFind" },
    {
      name: "findDocuments",
      operation: documentOperations.find,
      summary: "Documents that match a filter, as a stream of any length or in pages",
      fields: findFields,
      form: formatFields,
      responses: documentsAnswer,
      answer: find,
    },
  ),
  ...getAndPostRoutes(
    { get: "count", post: "count", postedName: "postCount" },
    {
      name: "countDocuments",
      operation: documentOperations.count,
      summary: "How many documents match a filter",
      fields: filterFields,
      form: {},
      responses: { 200: jsonResponseSpec("The number", object({ count: integer() })) },
      answer: countAll,
    },
  ),
  ...getAndPostRoutes(
    { get: "distinct", post: "distinct", postedName: "postDistinct" },
    {
      name: "distinctValues",
      operation: documentOperations.distinct,
      summary: "The distinct values of a field",
      fields: { field: string({ description: "Its path, such as address.city" }), ...filterFields },
      form: jsonStyleFields,
      responses: { 200: jsonResponseSpec("The values", object({ values: array(anyJsonValue()) })) },
      answer: distinctValues,
    },
  ),
  ...getAndPostRoutes(
    { get: "aggregate", post: "aggregate", postedName: "postAggregate" },
    {
      name: "aggregateDocuments",
      operation: documentOperations.aggregate,
      argumentsOf: (fields) => [fields.array("pipeline")],
      summary: "Run an aggregation pipeline",
      fields: {
        pipeline: string({ description: 'Its stages, such as [{"$match": {"age": 5}}]' }),
        let: optional(string({ description: "Values of variables by their names" })),
        ...queryOptionFields,
      },
      form: formatFields,
      responses: documentsAnswer,
      answer: aggregate,
    },
  ),
};

const updateFields = {
  filter: string({ description: "Which documents; {} for all" }),
  update: string({ description: "Update operators, a pipeline, or a whole document" }),
  multi: optional(boolean({ description: "Change all that match; default true" })),
  upsert: optional(boolean({ description: "Insert a document if none matches" })),
  arrayFilters: optional(array(anyJsonValue(), { description: "Which items $[name] stands for" })),
  ...queryOptionFields,
};

const updateMany = postRoute(`${bucketPath}/update`, {
  name: "updateDocuments",
  operation: documentOperations.updateMany,
  summary: "Change the documents that match a filter",
  fields: updateFields,
  form: jsonStyleFields,
  responses: { 200: jsonResponseSpec("What was done", UpdateResultSchema) },
  async answer({ bucket, fields, form }, place) {
    const update = fields.required("update", updateIn(fields));
    const isMulti = fields.flag("multi") ?? true;
    if (isMulti && isReplacement(update)) throw replacesMany();
    const request = {
      bucket,
      ...optionsIn(fields),
      filter: fields.required("filter", fields.document("filter")),
      update,
      isMulti,
      isUpsert: fields.flag("upsert"),
      arrayFilters: fields.array("arrayFilters"),
    };
    const { documents, context } = place;
    const result = await place.writeDurably(() => documents.update(context, request));
    const { matched, modified, upsertedId } = result;
    return documentResponse({
      values: { upsertedId },
      plain: { matched, modified },
      ...jsonStyleOf(form),
    });
  },
});

/** Returns the engine's error for a multi-document replacement, extended with advice. */
function replacesMany(): CronosError {
  return mqlError(
    "FailedToParse",
    "Invalid body.update: multi update is not supported for replacement-style update, which " +
      "would give all documents the same fields: expected operators such as " +
      '{"$set": {"active": true}}, or "multi": false to replace the first document',
  );
}

function updateIn(fields: RequestFields): BsonDocument | BsonArray | undefined {
  const update = fields.value("update");
  return isArray(update) ? update : fields.document("update");
}

const deleteMany = postRoute(`${bucketPath}/delete`, {
  name: "deleteDocuments",
  operation: documentOperations.deleteMany,
  summary: "Delete the documents that match a filter",
  fields: {
    filter: string({ description: "Which documents; {} for all" }),
    multi: optional(boolean({ description: "Delete all that match; default true" })),
    ...queryOptionFields,
  },
  form: {},
  responses: {
    200: jsonResponseSpec("Number of documents deleted", object({ deleted: integer() })),
  },
  async answer({ bucket, fields }, place) {
    const request = {
      bucket,
      ...optionsIn(fields),
      filter: fields.required("filter", fields.document("filter")),
      isMulti: fields.flag("multi") ?? true,
    };
    const { deletedIds } = await place.settled(place.documents.delete(place.context, request));
    return okResponse({ deleted: deletedIds.length });
  },
});

export const documentQueryRoutes = defineRouteGroup("Documents", {
  ...queries,
  ...updateMany,
  ...deleteMany,
});
