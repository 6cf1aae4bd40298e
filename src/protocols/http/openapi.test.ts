import assert from "node:assert/strict";
import { test } from "node:test";
import { openApiDocument } from "./openapi.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "./route.ts";
import {
  arraySchema,
  integerSchema,
  objectSchema,
  optionalSchema,
  stringSchema,
} from "./schema.ts";

const Pet = objectSchema(
  { name: stringSchema(), age: optionalSchema(integerSchema({ minimum: 0 })) },
  { title: "Pet" },
);

const putPet = defineRoute({
  method: "PUT",
  path: "/pets/{name}",
  summary: "Store a pet",
  params: objectSchema({ name: stringSchema({ description: "Its name" }) }),
  query: objectSchema({ force: optionalSchema(integerSchema()) }),
  body: Pet,
  responses: { 200: jsonResponseSpec("All of them", objectSchema({ pets: arraySchema(Pet) })) },
  async handle() {
    return okResponse({ pets: [] });
  },
});

test("openApiDocument() describes a route, with titled schemas as components", () => {
  const document = JSON.parse(
    JSON.stringify(openApiDocument(defineRouteGroup("Pets", { putPet }))),
  );
  assert.equal(document.openapi, "3.1.0");
  const { put } = document.paths["/pets/{name}"];
  assert.equal(put.operationId, "putPet");
  assert.deepEqual(put.parameters, [
    {
      name: "name",
      in: "path",
      required: true,
      description: "Its name",
      schema: { type: "string" },
    },
    { name: "force", in: "query", required: false, schema: { type: "integer", format: "int64" } },
  ]);
  const reference = { $ref: "#/components/schemas/Pet" };
  assert.deepEqual(put.requestBody.content["application/json"].schema, reference);
  const answer = put.responses["200"].content["application/json"].schema;
  assert.deepEqual(answer.properties.pets.items, reference);
  assert.deepEqual(document.components.schemas.Pet, {
    type: "object",
    properties: { name: { type: "string" }, age: { type: "integer", format: "int64", minimum: 0 } },
    required: ["name"],
    additionalProperties: false,
  });
  assert.ok(put.responses.default.content["application/json"].schema.$ref.endsWith("/Error"));
});

test("openApiDocument() refuses two schemas of one title", () => {
  const other = { ...putPet, path: "/other", body: objectSchema({}, { title: "Pet" }) };
  const routes = defineRouteGroup("Pets", { putPet, other });
  assert.throws(() => openApiDocument(routes), /Two schemas are called Pet/);
});
