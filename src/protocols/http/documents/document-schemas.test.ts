import assert from "node:assert/strict";
import { test } from "node:test";
import { openApiDocument } from "../openapi.ts";
import { routes } from "../routes.ts";

interface Property {
  readonly type?: string;
  readonly anyOf?: readonly { readonly type: string }[];
}

interface Described {
  readonly components: {
    readonly schemas: Readonly<Record<string, { readonly properties: Record<string, Property> }>>;
  };
}

test("fields that are JSON strings in a URL are JSON values in a body", () => {
  const { schemas } = (openApiDocument(routes) as Described).components;
  const formOf = (schema: string, name: string): string | undefined => {
    const { type, anyOf } = schemas[schema]?.properties[name] ?? {};
    return type ?? anyOf?.map((each) => each.type).join(" or ");
  };
  for (const schema of ["UpdateDocuments", "NewBinding"]) {
    assert.equal(formOf(schema, "update"), "object or array", schema);
    assert.equal(formOf(schema, "filter"), "object", schema);
  }
  assert.equal(formOf("PostAggregate", "pipeline"), "array");
  assert.equal(formOf("PostFind", "hint"), "string or object");
  assert.equal(formOf("PostFind", "limit"), "integer");
});
