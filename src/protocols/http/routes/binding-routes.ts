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
} from "../../../engine/documents/bindings/document-bindings.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { toBodySchema } from "../documents/document-schemas.ts";
import { requireDocumentBindings, openScopedDocuments } from "../documents/http-documents.ts";
import type { ScopedDocuments } from "../documents/http-documents.ts";
import { RequestFields } from "../documents/request-fields.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, boolean, object, optional, string } from "../schema.ts";

const path = "/api/v1/bindings/{name}";
const params = object({ name: string({ description: "Name of the binding", minLength: 1 }) });

const placeFields = {
  topic: optional(string({ description: "The topic whose events are written" })),
  pattern: optional(string({ description: "Glob pattern of topics, such as orders.*" })),
  bucket: string({ description: "The bucket that is written to" }),
  namespace: optional(
    string({
      description: "Namespace of the bucket; default: the topic's namespace",
    }),
  ),
};
const changeFields = {
  upsert: optional(boolean({ description: "Insert a document if none matches" })),
  multi: optional(boolean({ description: "Change all that match; default: the first" })),
};
const bodyFields = {
  ...placeFields,
  filter: optional(
    string({ description: 'Which documents to update, such as {"_id": "$$event.payload.id"}' }),
  ),
  update: optional(
    string({ description: "Update operators or a pipeline; default: the payload is inserted" }),
  ),
  ...changeFields,
};

const Binding = object(
  {
    name: string(),
    ...placeFields,
    filter: optional({ json: { type: "object" } }),
    update: optional({ json: { description: "An object, or an array of stages" } }),
    ...changeFields,
    user: optional(
      string({
        description: "The user whose permissions apply; absent: the server's",
      }),
    ),
    status: string({ description: "running, or stopped: and the reason" }),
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
    200: jsonResponseSpec("In the order of their names", object({ bindings: array(Binding) })),
  },
  async handle(_request, backend) {
    const place = openScopedDocuments(backend);
    const bindings = await place.settled(requireDocumentBindings(backend).list(place.context));
    return okResponse({ bindings: bindings.map(bindingJson) });
  },
});

const putBinding = defineRoute({
  method: "PUT",
  path,
  summary: "Make due events of a topic write documents, each exactly once",
  params,
  body: toBodySchema(bodyFields, "NewBinding"),
  bodyForm: "text",
  responses: { 200: jsonResponseSpec("The binding", Binding) },
  async handle({ params: { name }, body }, backend) {
    const place = openScopedDocuments(backend);
    const bindings = requireDocumentBindings(backend);
    const fields = RequestFields.fromBody(body, Object.keys(bodyFields));
    const request = { ...requestIn(fields), name, user: bindingRunAsUser(place.caller.account) };
    const { namespace } = place.caller;
    const places = {
      topic: { namespace, name: request.topic ?? request.pattern ?? "" },
      target: { namespace: request.namespace ?? namespace, bucket: request.bucket },
      isUpdate: request.update !== undefined,
    };
    place.requireAll(bindingAccessRequests(places));
    authorizeExisting(place, bindings, name);
    return okResponse(
      bindingJson(await place.writeDurably(() => bindings.put(place.context, request))),
    );
  },
});

/**
 * Checks that the caller may write to the bucket of an existing binding, which is required to
 * replace or delete the binding. Returns false if it does not exist.
 */
function authorizeExisting(
  place: ScopedDocuments,
  bindings: TopicToBucketBindingManager,
  name: string,
): boolean {
  const binding = bindings.list(place.context).find((each) => each.name === name);
  if (binding === undefined) return false;
  const { bucket, namespace = place.caller.namespace } = binding;
  place.requireAll(documentOperations.put.needs([], { namespace, bucket }));
  return true;
}

function requestIn(fields: RequestFields): Omit<TopicToBucketBindingSpec, "name"> {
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
  responses: { 200: jsonResponseSpec("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { name } }, backend) {
    const place = openScopedDocuments(backend);
    const bindings = requireDocumentBindings(backend);
    if (!authorizeExisting(place, bindings, name)) return okResponse({ deleted: false });
    return okResponse({ deleted: await place.settled(bindings.delete(place.context, name)) });
  },
});

export const bindingRoutes = defineRouteGroup("Documents", {
  listBindings,
  putBinding,
  deleteBinding,
});
