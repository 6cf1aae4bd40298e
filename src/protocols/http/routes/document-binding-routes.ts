/** The routes for bindings, which make a topic's due events write documents. */
import { isArray } from "../../../bson/types.ts";
import { printExtendedValue } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import {
  bindingAccessRequests,
  bindingRunAsUser,
} from "../../../engine/operations/binding-permissions.ts";
import type {
  TopicToBucketBindingInfo,
  TopicToBucketBindingSpec,
  TopicToBucketBindingManager,
} from "../../../engine/documents/bindings/binding-manager.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { queryFieldsToBodySchema } from "../documents/document-schemas.ts";
import {
  requireDocumentBindings,
  openCallerDocumentAccess,
} from "../documents/http-document-service.ts";
import type { CallerDocumentAccess } from "../documents/http-document-service.ts";
import { RequestFieldReader } from "../documents/request-field-reader.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const path = "/api/v1/bindings/{name}";
const params = objectSchema({
  name: stringSchema({ description: "Name of the binding", minLength: 1 }),
});

const endpointFields = {
  topic: optionalSchema(stringSchema({ description: "The topic whose events are written" })),
  pattern: optionalSchema(
    stringSchema({ description: "Glob pattern of topics, such as orders.*" }),
  ),
  bucket: stringSchema({ description: "The bucket that is written to" }),
  namespace: optionalSchema(
    stringSchema({
      description: "Namespace of the bucket; default: the topic's namespace",
    }),
  ),
};
const changeFields = {
  upsert: optionalSchema(booleanSchema({ description: "Insert a document if none matches" })),
  multi: optionalSchema(
    booleanSchema({ description: "Change all that match; default: the first" }),
  ),
};
const bodyFields = {
  ...endpointFields,
  filter: optionalSchema(
    stringSchema({
      description: 'Which documents to update, such as {"_id": "$$event.payload.id"}',
    }),
  ),
  update: optionalSchema(
    stringSchema({
      description: "Update operators or a pipeline; default: the payload is inserted",
    }),
  ),
  ...changeFields,
};

const Binding = objectSchema(
  {
    name: stringSchema(),
    ...endpointFields,
    filter: optionalSchema({ json: { type: "object" } }),
    update: optionalSchema({ json: { description: "An object, or an array of stages" } }),
    ...changeFields,
    user: optionalSchema(
      stringSchema({
        description: "The user whose permissions apply; absent: the server's",
      }),
    ),
    status: stringSchema({ description: "running, or stopped: and the reason" }),
  },
  { title: "Binding" },
);

function bindingJson(binding: TopicToBucketBindingInfo): object {
  const { filter, update, isUpsert, isMulti, ...others } = binding;
  const change = { filter: plain(filter), update: plain(update), upsert: isUpsert, multi: isMulti };
  return { ...others, ...change };
}

function plain(value: BsonValue | undefined): unknown {
  return value === undefined ? undefined : (JSON.parse(printExtendedValue(value)) as unknown);
}

const listBindings = defineRoute({
  method: "GET",
  path: "/api/v1/bindings",
  operation: documentOperations.list,
  summary: "The bindings of the namespace's topics to buckets",
  responses: {
    200: jsonResponseSpec(
      "In the order of their names",
      objectSchema({ bindings: arraySchema(Binding) }),
    ),
  },
  async handle(_request, backend) {
    const scope = openCallerDocumentAccess(backend);
    const bindings = await scope.settled(requireDocumentBindings(backend).list(scope.context));
    return okResponse({ bindings: bindings.map(bindingJson) });
  },
});

const putBinding = defineRoute({
  method: "PUT",
  path,
  summary: "Make due events of a topic write documents, each exactly once",
  params,
  body: queryFieldsToBodySchema(bodyFields, "NewBinding"),
  bodyForm: "text",
  responses: { 200: jsonResponseSpec("The binding", Binding) },
  async handle({ params: { name }, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const bindings = requireDocumentBindings(backend);
    const fields = RequestFieldReader.fromBody(body, Object.keys(bodyFields));
    const request = { ...requestIn(fields), name, user: bindingRunAsUser(scope.caller.account) };
    const { namespace } = scope.caller;
    const endpoints = {
      topic: { namespace, name: request.topic ?? request.pattern ?? "" },
      target: { namespace: request.namespace ?? namespace, bucket: request.bucket },
      isUpdate: request.update !== undefined,
    };
    scope.requireAll(bindingAccessRequests(endpoints));
    authorizeExisting(scope, bindings, name);
    return okResponse(
      bindingJson(await scope.writeDurably(() => bindings.put(scope.context, request))),
    );
  },
});

/**
 * Checks that the caller may write to the bucket of an existing binding, which is required to
 * replace or delete the binding. Returns false if it does not exist.
 */
function authorizeExisting(
  scope: CallerDocumentAccess,
  bindings: TopicToBucketBindingManager,
  name: string,
): boolean {
  const binding = bindings.find(scope.context, name);
  if (binding === undefined) return false;
  const { bucket, namespace = scope.caller.namespace } = binding;
  scope.requireAll(documentOperations.put.needs([], { namespace, bucket }));
  return true;
}

function requestIn(fields: RequestFieldReader): Omit<TopicToBucketBindingSpec, "name"> {
  const update = fields.value("update");
  return {
    topic: fields.text("topic"),
    pattern: fields.text("pattern"),
    bucket: fields.required("bucket", fields.text("bucket")),
    namespace: fields.text("namespace"),
    filter: fields.document("filter"),
    update: isArray(update) ? update : fields.document("update"),
    isUpsert: fields.flag("upsert"),
    isMulti: fields.flag("multi"),
  };
}

const deleteBinding = defineRoute({
  method: "DELETE",
  path,
  summary: "Delete a binding; the documents that it wrote remain",
  params,
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params: { name } }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const bindings = requireDocumentBindings(backend);
    if (!authorizeExisting(scope, bindings, name)) return okResponse({ deleted: false });
    return okResponse({ deleted: await scope.settled(bindings.delete(scope.context, name)) });
  },
});

export const documentBindingRoutes = defineRouteGroup("Documents", {
  listBindings,
  putBinding,
  deleteBinding,
});
