/**
 * The routes that query, update and delete documents by filter. Each query has a GET route with URL
 * parameters and, for long queries, a POST route with the same fields in the body.
 */
import type { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { FindRequest } from "../../../engine/documents/documents-api.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../../bson/types.ts";
import { ExtendedJsonPrinter } from "../../../bson/extended-json.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import type {
  OperationArguments,
  OperationDefinition,
} from "../../../engine/operations/operation.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { isReplacement } from "../../../mql/update/compile-update.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { documentResponse, jsonContentType } from "../documents/document-response.ts";
import {
  queryFieldsToBodySchema,
  bucketParamsSchema,
  DocumentSchema,
  filterFieldSchemas,
  findQueryFieldSchemas,
  outputFormatFieldSchemas,
  jsonStyleFieldSchemas,
  UpdateResultSchema,
  jsonValuedFieldNames,
  queryOptionFieldSchemas,
  jsonStyleOf,
} from "../documents/document-schemas.ts";
import { ndjsonContentType, streamDocuments } from "../documents/document-stream.ts";
import { openCallerDocumentAccess } from "../documents/http-document-service.ts";
import type { CallerDocumentAccess } from "../documents/http-document-service.ts";
import type { PagedQuery } from "../documents/page-cursor-registry.ts";
import { RequestFieldReader } from "../documents/request-field-reader.ts";
import type { Route, RouteResult, RoutesByName } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { Schema } from "../schema.ts";
import { nextPageTokenSchema } from "./event-routes.ts";

const bucketPath = "/api/v1/buckets/{bucket}";

interface QueryRequest {
  readonly bucket: string;
  readonly fields: RequestFieldReader;
  readonly form: { readonly json?: string; readonly format?: string };
  readonly accept: string;
  readonly bodyBytes: number;
}

type QueryHandler = (
  queryRequest: QueryRequest,
  scope: CallerDocumentAccess,
) => Promise<RouteResult>;

interface QueryDefinition {
  readonly name: string;
  readonly operation: OperationDefinition;
  readonly argumentsOf?: (fields: RequestFieldReader) => OperationArguments;
  readonly summary: string;
  readonly fields: Readonly<Record<string, Schema<unknown>>>;
  /** The response format parameters, which are in the URL even for POST. */
  readonly form: Readonly<Record<string, Schema<string>>>;
  readonly responses: Route["responses"];
  readonly answer: QueryHandler;
}

/** Defines a GET route that reads the query's fields from the URL. */
function getRoute(path: string, question: QueryDefinition): RoutesByName {
  const { name, operation, argumentsOf, summary, fields, form, responses, answer } = question;
  const served = defineRoute({
    method: "GET",
    path,
    operation,
    summary,
    params: bucketParamsSchema,
    query: objectSchema({ ...fields, ...form }) as Schema<QueryRequest["form"]>,
    responses,
    argumentsOf: ({ query }) =>
      argumentsOf?.(RequestFieldReader.fromQuery(query, jsonValuedFieldNames)) ?? [],
    async handle({ params: { bucket }, query, accept }, backend) {
      const given = RequestFieldReader.fromQuery(query, jsonValuedFieldNames);
      return answer(
        { bucket, fields: given, form: query, accept, bodyBytes: 0 },
        openCallerDocumentAccess(backend),
      );
    },
  });
  return { [name]: served };
}

/** Defines a POST route that reads the query's fields from the body. */
function postRoute(path: string, question: QueryDefinition): RoutesByName {
  const { name, operation, argumentsOf, summary, fields, form, responses, answer } = question;
  const served = defineRoute({
    method: "POST",
    path,
    operation,
    summary,
    params: bucketParamsSchema,
    query: objectSchema(form) as Schema<QueryRequest["form"]>,
    body: queryFieldsToBodySchema(fields, `${name[0]?.toUpperCase()}${name.slice(1)}`),
    isBodyOptional: Object.values(fields).every(({ isOptional }) => isOptional === true),
    bodyForm: "text",
    responses,
    argumentsOf: ({ body }) =>
      argumentsOf?.(RequestFieldReader.fromBody(body, Object.keys(fields))) ?? [],
    async handle({ params: { bucket }, query, body, accept }, backend) {
      const steps = RequestFieldReader.fromBodyInSteps(body, Object.keys(fields));
      const given = await runInSlices(steps, backend.clock);
      return answer(
        { bucket, fields: given, form: query, accept, bodyBytes: body.length },
        openCallerDocumentAccess(backend),
      );
    },
  });
  return { [name]: served };
}

/** Defines both routes for a query. `postedName` is the operationId of the POST route. */
function getAndPostRoutes(
  paths: { readonly get: string; readonly post: string; readonly postedName: string },
  question: QueryDefinition,
): RoutesByName {
  const summary = `${question.summary}; parameters in the body`;
  return {
    ...getRoute(`${bucketPath}/${paths.get}`, question),
    ...postRoute(`${bucketPath}/${paths.post}`, { ...question, name: paths.postedName, summary }),
  };
}

function optionsIn(fields: RequestFieldReader) {
  const hint = fields.value("hint");
  return {
    collation: fields.document("collation"),
    hint: isDocument(hint) ? hint : fields.text("hint"),
    maxTimeMs: fields.count("maxTimeMs"),
  };
}

function findRequest(bucket: string, fields: RequestFieldReader): FindRequest {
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
      "application/json": objectSchema({
        documents: arraySchema(DocumentSchema),
        next: optionalSchema(nextPageTokenSchema),
      }).json,
      [ndjsonContentType]: DocumentSchema.json,
    },
  },
};

const find: QueryHandler = async ({ bucket, fields, form, accept }, scope) => {
  const after = fields.text("after");
  const pageSize = fields.count("pageSize", 1);
  if ((pageSize ?? after) !== undefined && form.format === "ndjson") {
    throw invalidFieldError("query.format", form.format, "json, the only format with pages");
  }
  if (after !== undefined) {
    checkNextPage(fields);
    const query = scope.cursors.take(after, scope, bucket);
    return answerPage(scope, { ...query, pageSize: pageSize ?? query.pageSize }, form);
  }
  const cursor = await scope.documents.find(scope.context, findRequest(bucket, fields));
  if (pageSize !== undefined) {
    return answerPage(scope, { bucket, cursor, place: scope, pageSize, ahead: [] }, form);
  }
  return streamDocuments(scope, cursor, {
    isNdjson: isNdjson(form, accept),
    style: jsonStyleOf(form),
  });
};

/**
 * Rejects all fields except `after` and `pageSize`, because the request for the first page fixed
 * the query.
 */
function checkNextPage(fields: RequestFieldReader): void {
  const others = Object.keys(findQueryFieldSchemas).filter(
    (name) => name !== "after" && name !== "pageSize",
  );
  const other = others.find((name) => fields.has(name));
  if (other !== undefined)
    throw invalidFieldError(other, undefined, "only pageSize together with after");
}

function isNdjson({ format }: QueryRequest["form"], accept: string): boolean {
  return format === undefined ? accept.includes(ndjsonContentType) : format === "ndjson";
}

async function answerPage(
  { cursors, clock }: CallerDocumentAccess,
  query: PagedQuery,
  form: QueryRequest["form"],
): Promise<RouteResult> {
  const page = await cursors.page(query);
  const printer = new ExtendedJsonPrinter(jsonStyleOf(form));
  printer.add('{"documents":[');
  await runInSlices(printer.addDocuments(page.documents), clock);
  printer.add(page.next === undefined ? "]}" : `],"next":"${page.next}"}`);
  return { status: 200, body: printer.finish(), contentType: jsonContentType };
}

const countAll: QueryHandler = async ({ bucket, fields }, scope) => {
  const request = findRequest(bucket, fields);
  return okResponse({ count: await scope.settled(scope.documents.count(scope.context, request)) });
};

const distinctValues: QueryHandler = async ({ bucket, fields, form }, scope) => {
  const path = fields.required("field", fields.text("field"));
  const request = { ...findRequest(bucket, fields), path };
  const values = await scope.settled(scope.documents.distinct(scope.context, request));
  return documentResponse(scope.clock, { values: { values }, ...jsonStyleOf(form) });
};

const aggregate: QueryHandler = async ({ bucket, fields, form, accept, bodyBytes }, scope) => {
  const pipeline = fields.required("pipeline", fields.array("pipeline"));
  if (documentOperations.aggregate.writes([pipeline]))
    await scope.context.roomForRequest(bodyBytes);
  const request = { bucket, pipeline, let: fields.document("let"), ...optionsIn(fields) };
  const cursor = await scope.documents.aggregate(scope.context, request);
  return streamDocuments(scope, cursor, {
    isNdjson: isNdjson(form, accept),
    style: jsonStyleOf(form),
  });
};

const queries: RoutesByName = {
  ...getAndPostRoutes(
    { get: "documents", post: "find", postedName: "postFind" },
    {
      name: "findDocuments",
      operation: documentOperations.find,
      summary: "Documents that match a filter, as a stream of any length or in pages",
      fields: findQueryFieldSchemas,
      form: outputFormatFieldSchemas,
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
      fields: filterFieldSchemas,
      form: {},
      responses: { 200: jsonResponseSpec("The number", objectSchema({ count: integerSchema() })) },
      answer: countAll,
    },
  ),
  ...getAndPostRoutes(
    { get: "distinct", post: "distinct", postedName: "postDistinct" },
    {
      name: "distinctValues",
      operation: documentOperations.distinct,
      summary: "The distinct values of a field",
      fields: {
        field: stringSchema({ description: "Its path, such as address.city" }),
        ...filterFieldSchemas,
      },
      form: jsonStyleFieldSchemas,
      responses: {
        200: jsonResponseSpec("The values", objectSchema({ values: arraySchema(anyJsonSchema()) })),
      },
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
        pipeline: stringSchema({ description: 'Its stages, such as [{"$match": {"age": 5}}]' }),
        let: optionalSchema(stringSchema({ description: "Values of variables by their names" })),
        ...queryOptionFieldSchemas,
      },
      form: outputFormatFieldSchemas,
      responses: documentsAnswer,
      answer: aggregate,
    },
  ),
};

const updateFields = {
  filter: stringSchema({ description: "Which documents; {} for all" }),
  update: stringSchema({ description: "Update operators, a pipeline, or a whole document" }),
  multi: optionalSchema(booleanSchema({ description: "Change all that match; default true" })),
  upsert: optionalSchema(booleanSchema({ description: "Insert a document if none matches" })),
  arrayFilters: optionalSchema(
    arraySchema(anyJsonSchema(), { description: "Which items $[name] stands for" }),
  ),
  ...queryOptionFieldSchemas,
};

const updateMany = postRoute(`${bucketPath}/update`, {
  name: "updateDocuments",
  operation: documentOperations.updateMany,
  summary: "Change the documents that match a filter",
  fields: updateFields,
  form: jsonStyleFieldSchemas,
  responses: { 200: jsonResponseSpec("What was done", UpdateResultSchema) },
  async answer({ bucket, fields, form, bodyBytes }, scope) {
    const update = fields.required("update", updateIn(fields));
    const isMulti = fields.flag("multi") ?? true;
    if (isMulti && isReplacement(update)) throw replacesMany();
    const request = {
      bucket,
      ...optionsIn(fields),
      filter: fields.required("filter", fields.document("filter")),
      update,
      isMulti,
      pausesIfLarge: true,
      isUpsert: fields.flag("upsert"),
      arrayFilters: fields.array("arrayFilters"),
    };
    const { documents, context } = scope;
    const result = await scope.writeDurably(() => documents.update(context, request), bodyBytes);
    const { matched, modified, upsertedId } = result;
    return documentResponse(scope.clock, {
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

function updateIn(fields: RequestFieldReader): BsonDocument | BsonArray | undefined {
  const update = fields.value("update");
  return isArray(update) ? update : fields.document("update");
}

const deleteMany = postRoute(`${bucketPath}/delete`, {
  name: "deleteDocuments",
  operation: documentOperations.deleteMany,
  summary: "Delete the documents that match a filter",
  fields: {
    filter: stringSchema({ description: "Which documents; {} for all" }),
    multi: optionalSchema(booleanSchema({ description: "Delete all that match; default true" })),
    ...queryOptionFieldSchemas,
  },
  form: {},
  responses: {
    200: jsonResponseSpec(
      "Number of documents deleted",
      objectSchema({ deleted: integerSchema() }),
    ),
  },
  async answer({ bucket, fields }, scope) {
    const request = {
      bucket,
      ...optionsIn(fields),
      filter: fields.required("filter", fields.document("filter")),
      isMulti: fields.flag("multi") ?? true,
      pausesIfLarge: true,
    };
    const { deletedIds } = await scope.settled(scope.documents.delete(scope.context, request));
    return okResponse({ deleted: deletedIds.length });
  },
});

export const documentQueryRoutes = defineRouteGroup("Documents", {
  ...queries,
  ...updateMany,
  ...deleteMany,
});
