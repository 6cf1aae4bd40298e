/** The routes that insert documents, and that read, change or delete one document by its _id. */
import { Readable } from "node:stream";
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { decodeUserText } from "../../../base/plain-text.ts";
import type { Steps } from "../../../base/steps.ts";
import { finishSteps } from "../../../base/steps.ts";
import {
  parseExtendedDocumentInSteps,
  printExtendedJsonInSteps,
} from "../../../bson/extended-json.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { changeFirstMatch } from "../../../engine/documents/change-first-match.ts";
import type {
  FindAndModifyRequest,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { decodeDocumentInSteps } from "../../../mql/large-values.ts";
import { encodeOperandsInSteps } from "../../../mql/update/encoded-operands.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { chargeBodyBytes } from "../admit-request.ts";
import { documentResponse, jsonContentType } from "../documents/document-response.ts";
import { parseIdCandidates } from "../documents/document-id.ts";
import {
  bucketParamsSchema,
  documentJsonSchema,
  DocumentSchema,
  DocumentBodySchema,
  documentParamsSchema,
  extendedJsonSchema,
  jsonStyleFieldSchemas,
  insertResultFieldSchemas,
  jsonStyleOf,
} from "../documents/document-schemas.ts";
import { openCallerDocumentAccess } from "../documents/http-document-service.ts";
import type { CallerDocumentAccess } from "../documents/http-document-service.ts";
import { insertFromJsonArray, insertFromNdjson, insertOne } from "../documents/insert-documents.ts";
import { LINE_BYTES_MAX } from "../documents/json-lines.ts";
import { mergePatch } from "../documents/merge-patch.ts";
import type { RouteResult } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  anyJsonSchema,
  arraySchema,
  booleanSchema,
  objectSchema,
  optionalSchema,
} from "../schema.ts";

const documentPath = "/api/v1/buckets/{bucket}/documents/{id}";
const anyId = anyJsonSchema({ description: "An _id" });

const insertDocuments = defineRoute({
  method: "POST",
  path: "/api/v1/buckets/{bucket}/documents",
  operation: documentOperations.insertMany,
  summary: "Insert a document or an array of them, or one per line (NDJSON) of any number",
  params: bucketParamsSchema,
  query: objectSchema(jsonStyleFieldSchemas),
  body: extendedJsonSchema<Buffer | Readable>({
    description: "A document, or an array of documents",
    anyOf: [documentJsonSchema, { type: "array", items: documentJsonSchema }],
  }),
  bodyBytesMax: LINE_BYTES_MAX,
  bodyForm: "text or lines",
  responses: {
    201: jsonResponseSpec(
      "For one document, its id. For many, their count; for an array also the ids in order, with " +
        "null for rejected documents",
      objectSchema({
        id: optionalSchema(anyId),
        ids: optionalSchema(arraySchema(anyId)),
        inserted: optionalSchema(insertResultFieldSchemas.inserted),
        failed: optionalSchema(insertResultFieldSchemas.failed),
        errors: optionalSchema(insertResultFieldSchemas.errors),
      }),
    ),
  },
  async handle({ params: { bucket }, query, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const style = { ...jsonStyleOf(query), status: 201 };
    if (body instanceof Readable) {
      const lines = { body, count: (bytes: number) => chargeBodyBytes(backend, bytes) };
      return documentResponse(scope.clock, {
        ...style,
        plain: await insertFromNdjson(scope, bucket, lines),
      });
    }
    const many = await insertFromJsonArray(scope, bucket, body);
    if (many === undefined) {
      return documentResponse(scope.clock, {
        ...style,
        values: { id: await insertOne(scope, bucket, body) },
      });
    }
    const { ids, ...plain } = many;
    return documentResponse(scope.clock, { ...style, values: { ids }, plain });
  },
});

/** The path parameters that identify a document. */
interface NamedDocument {
  readonly bucket: string;
  readonly id: string;
}

/**
 * Returns the filter for the _id in the path. It matches the string form of an ObjectId if only
 * that document exists.
 */
async function idFilter(scope: CallerDocumentAccess, params: NamedDocument): Promise<BsonDocument> {
  const [id, text] = parseIdCandidates(params.id);
  const own = equalTo(id);
  if (text === undefined) return own;
  const isThere = async (filter: BsonDocument): Promise<boolean> => {
    return (await firstOf(scope, params.bucket, filter)) !== undefined;
  };
  return !(await isThere(own)) && (await isThere(equalTo(text))) ? equalTo(text) : own;
}

function equalTo(id: BsonValue): BsonDocument {
  return new Map([["_id", new Map([["$eq", id]])]]);
}

function notFound({ bucket, id }: NamedDocument): CronosError {
  const [first, text] = parseIdCandidates(id);
  const isNumber = /^[-\d]/.test(id) && first !== id && text === undefined;
  const seen = text === undefined ? "" : ", neither as an ObjectId nor as a string";
  const quoted = `which is a number here: for a string write "${id}" with the quotes`;
  const hint = isNumber ? `, ${quoted}` : "";
  const scope = `Bucket ${JSON.stringify(bucket)}`;
  const message = `${scope} has no document with the _id ${id}${seen}${hint}`;
  return new CronosError("NOT_FOUND", message, { details: { bucket, id } });
}

const getDocument = defineRoute({
  method: "GET",
  path: documentPath,
  operation: documentOperations.find,
  summary: "The document with this _id",
  params: documentParamsSchema,
  query: objectSchema(jsonStyleFieldSchemas),
  responses: { 200: jsonResponseSpec("The document", DocumentSchema) },
  async handle({ params, query }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { bucket } = params;
    const found = await firstOf(scope, bucket, await idFilter(scope, params));
    if (found === undefined) throw notFound(params);
    return answerDocument(scope, found, query);
  },
});

async function firstOf(
  { documents, context }: CallerDocumentAccess,
  bucket: string,
  filter: BsonDocument,
): Promise<Buffer | undefined> {
  const cursor = await documents.find(context, { bucket, filter, limit: 1 });
  try {
    const [found] = await cursor.next(1, 1);
    await context.settled();
    return found;
  } finally {
    cursor.close();
  }
}

async function answerDocument(
  { clock }: CallerDocumentAccess,
  found: Buffer,
  query: Parameters<typeof jsonStyleOf>[0],
): Promise<RouteResult> {
  return {
    status: 200,
    body: await runInSlices(printExtendedJsonInSteps(found, jsonStyleOf(query)), clock),
    contentType: jsonContentType,
  };
}

const replaceDocument = defineRoute({
  method: "PUT",
  path: documentPath,
  operation: documentOperations.put,
  summary: "Replace the document with this _id, or insert it",
  params: documentParamsSchema,
  body: DocumentBodySchema,
  bodyBytesMax: LINE_BYTES_MAX,
  bodyForm: "text",
  responses: {
    200: jsonResponseSpec("It was replaced", objectSchema({ created: booleanSchema() })),
    201: jsonResponseSpec("It was inserted", objectSchema({ created: booleanSchema() })),
  },
  async handle({ params, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { bucket } = params;
    const update = await runInSlices(parseUpdate(body), scope.clock);
    if (isOperators(update)) {
      throw invalidFieldError("body", undefined, "a whole document; PATCH takes update operators");
    }
    const filter = await idFilter(scope, params);
    const request = { bucket, filter, update, isMulti: false, pausesIfLarge: true, isUpsert: true };
    const replace = () => scope.documents.update(scope.context, request);
    const { matched } = await scope.writeDurably(replace, body.length);
    const created = matched === 0;
    return { status: created ? 201 : 200, body: { created } };
  },
});

function* parseUpdate(body: Buffer): Steps<BsonDocument> {
  const text = decodeUserText(body, "Body");
  const update = yield* parseExtendedDocumentInSteps(text, { what: "Body", isQuery: true });
  yield* encodeOperandsInSteps(update);
  return update;
}

function isOperators(update: BsonDocument): boolean {
  const [first = ""] = update.keys();
  return first.startsWith("$");
}

const patchDocument = defineRoute({
  method: "PATCH",
  path: documentPath,
  operation: documentOperations.updateMany,
  summary: "Change the document with this _id, by update operators or a merge patch",
  params: documentParamsSchema,
  query: objectSchema(jsonStyleFieldSchemas),
  body: extendedJsonSchema({
    type: "object",
    description:
      'Update operators such as {"$inc": {"count": 1}}, or fields to merge (RFC 7396): null ' +
      "removes a field",
    additionalProperties: true,
  }),
  bodyBytesMax: LINE_BYTES_MAX,
  bodyForm: "text",
  responses: { 200: jsonResponseSpec("The document as it is now", DocumentSchema) },
  async handle({ params, query, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { bucket } = params;
    const update = await runInSlices(parseUpdate(body), scope.clock);
    const change = { bucket, filter: await idFilter(scope, params), returnsNew: true };
    const { document: changed } = await scope.writeDurably(() => {
      if (!isOperators(update))
        return merge(scope, change, { patch: update, updateBytes: body.length });
      return scope.documents.findAndModify(scope.context, {
        ...change,
        update,
        pausesIfLarge: true,
      });
    }, body.length);
    if (changed === undefined) throw notFound(params);
    return answerDocument(scope, changed, query);
  },
});

/** Applies a merge patch by reading and replacing the document atomically. */
function merge(
  { documents, context, clock }: CallerDocumentAccess,
  change: FindAndModifyRequest,
  { patch, updateBytes }: { readonly patch: BsonDocument; readonly updateBytes: number },
): MaybePromise<{ readonly document: Buffer | undefined }> {
  const { bucket, filter } = change;
  return changeFirstMatch(documents, context, {
    request: { bucket, filter },
    updateBytes,
    mayPause: true,
    change: (own, found, pausesIfLarge) => {
      if (found === undefined) return { document: undefined };
      const steps = patchedDocument(found, patch);
      return andThen(pausesIfLarge ? runInSlices(steps, clock) : finishSteps(steps), (update) => {
        return documents.findAndModify(own, { ...change, update, pausesIfLarge });
      });
    },
  });
}

function* patchedDocument(document: Buffer, patch: BsonDocument): Steps<BsonDocument> {
  const merged = mergePatch(yield* decodeDocumentInSteps(document), patch);
  yield* encodeOperandsInSteps(merged);
  return merged;
}

const deleteDocument = defineRoute({
  method: "DELETE",
  path: documentPath,
  operation: documentOperations.deleteMany,
  summary: "Delete the document with this _id",
  params: documentParamsSchema,
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { bucket } = params;
    const request = {
      bucket,
      filter: await idFilter(scope, params),
      isMulti: false,
      pausesIfLarge: true,
    };
    const { deletedIds } = await scope.settled(scope.documents.delete(scope.context, request));
    return okResponse({ deleted: deletedIds.length > 0 });
  },
});

export const documentRoutes = defineRouteGroup("Documents", {
  insertDocuments,
  getDocument,
  replaceDocument,
  patchDocument,
  deleteDocument,
});
