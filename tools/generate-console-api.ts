/**
 * Generates TypeScript types for the OpenAPI operations that the console uses, so that a route
 * change that would break a page fails to compile.
 *
 *   node dist/tools/generate-console-api.js
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openApiDocument } from "../src/protocols/http/openapi.ts";
import { routes } from "../src/protocols/http/routes.ts";
import { filesUnder, isMainModule, projectRoot } from "./source-tree.ts";

interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
}

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { name: string; in: string; required?: boolean; schema: Schema }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const files = { operations: "console/api/operations.ts", schemas: "console/api/schemas.ts" };
const notice = "Written by tools/generate-console-api.ts.";
const plainTypes: Readonly<Record<string, string>> = {
  string: "string",
  integer: "number",
  number: "number",
  boolean: "boolean",
  null: "null",
};

/** Returns the content of each generated file, keyed by path. */
export function generateConsoleApi(): Map<string, string> {
  const { paths, components } = openApiDocument(routes) as Document;
  const own = filesUnder("console", "").filter((path) => !Object.values(files).includes(path));
  const sources = own.map((path) => readFileSync(join(projectRoot, path), "utf8")).join("");
  const used = Object.entries(paths)
    .flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, each]) => ({ ...each, path, method })),
    )
    .filter(({ operationId }) => sources.includes(`"${operationId}"`));
  const named = new Set<string>();
  const table = used.map(({ operationId, method, path, parameters = [] }) => {
    const suffix = parameters.some(({ name }) => name === "namespace") ? " namespace" : "";
    return `  ${operationId}: "${method.toUpperCase()} ${path}${suffix}",`;
  });
  const types = used.map((each) =>
    wrapType(`  ${each.operationId}: ${operationType(each, named)};`),
  );
  const operations = [
    `/** The operations that the console calls. ${notice} */`,
    'import type * as S from "./schemas.ts";\n',
    '/** Method, path, and "namespace" if it takes one. */',
    `export const routes = {\n${table.join("\n")}\n} as const;\n`,
    `export interface Operations {\n${types.join("\n")}\n}\n`,
  ];
  const schemas = [`/** What operations take and answer. ${notice} */`];
  // typeOf() adds referenced schemas to the set, so this loop visits them too.
  for (const name of named) {
    const schema = components.schemas[name] ?? {};
    const type = typeOf(schema, named).replaceAll(/\bS\./g, "");
    schemas.push(
      wrapType(
        schema.properties ? `export interface ${name} ${type}` : `export type ${name} = ${type};`,
      ),
    );
  }
  return new Map([
    [files.operations, operations.join("\n")],
    [files.schemas, `${schemas.join("\n\n")}\n`],
  ]);
}

function operationType(
  { parameters = [], requestBody, responses }: Operation,
  named: Set<string>,
): string {
  const fields = parameters.filter((each) => each.in !== "header" && each.name !== "namespace");
  const body = Object.values(requestBody?.content ?? {})[0]?.schema;
  const given: Schema = {
    properties: {
      ...Object.fromEntries(fields.map(({ name, schema }) => [name, schema])),
      ...(body && { body }),
    },
    required: ["body", ...fields.filter(({ required }) => required).map(({ name }) => name)],
  };
  const content = Object.entries(responses).find(([status]) => status < "300")?.[1].content;
  const answer = Object.values(content ?? {})[0]?.schema;
  const answerType = answer === undefined ? "undefined" : typeOf(answer, named);
  return `{ given: ${typeOf(given, named)}; answer: ${answerType} }`;
}

function typeOf(schema: Schema, named: Set<string>): string {
  const { $ref, type = "", items = {}, properties, required = [], additionalProperties } = schema;
  const name = $ref?.split("/").at(-1);
  if (name !== undefined) {
    named.add(name);
    return `S.${name}`;
  }
  const choices =
    schema.enum?.map((each) => JSON.stringify(each)) ??
    (schema.anyOf ?? schema.oneOf)?.map((each) => typeOf(each, named));
  if (choices !== undefined) return choices.join(" | ");
  if (type === "array")
    return typeOf(items, named)
      .replace(/^(?:.* \| .*|readonly .*)$/, "($&)")
      .replace(/.*/, "readonly $&[]");
  if (properties !== undefined) {
    const fields = Object.entries(properties).map(([field, each]) => {
      return required.includes(field)
        ? `${field}: ${typeOf(each, named)}`
        : `${field}?: ${typeOf(each, named)} | undefined`;
    });
    return fields.length === 0 ? "Record<string, never>" : `{ ${fields.join("; ")} }`;
  }
  const values =
    typeof additionalProperties === "object" ? typeOf(additionalProperties, named) : "unknown";
  return type === "object"
    ? `Readonly<Record<string, ${values}>>`
    : (plainTypes[type] ?? "unknown");
}

/** Wraps a long type after its fields, and a long field between its union members. */
function wrapType(text: string): string {
  const lines = [""];
  for (const part of text
    .split(/(?<=[;{]) /)
    .flatMap((each) => (each.length > 90 ? each.split(/ (?=\|)/) : [each]))) {
    const last = lines.at(-1) ?? "";
    if (last.length + part.length >= 100) lines.push(`    ${part}`);
    else lines[lines.length - 1] = last === "" ? part : `${last} ${part}`;
  }
  return lines.join("\n");
}

if (isMainModule(import.meta.filename)) {
  for (const [path, text] of generateConsoleApi()) writeFileSync(join(projectRoot, path), text);
}
