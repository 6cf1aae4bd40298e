/**
 * JSON Schema with its TypeScript type: one value defines a request for the validator, the OpenAPI
 * document and the compiler.
 *
 *   const Person = object({ name: string({ maxLength: 80 }), age: optional(integerSchema()) });
 *   type Person = InferSchemaValue<typeof Person>;          // { name: string; age?: number }
 *
 * Objects reject unknown fields. A schema with a title becomes a component of the OpenAPI document.
 */

/** Keywords of a JSON Schema (draft 2020-12, as OpenAPI 3.1 uses it). */
export interface JsonSchema {
  readonly type?: "object" | "array" | "string" | "integer" | "number" | "boolean" | "null";
  readonly title?: string;
  readonly description?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly minProperties?: number;
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: JsonSchema | boolean;
  readonly anyOf?: readonly JsonSchema[];
}

declare const valueType: unique symbol;

/** A schema whose valid values have the type T. */
export interface Schema<T> {
  readonly json: JsonSchema;
  /** The schema that is checked before the route is called, if it is less strict than `json`. */
  readonly checked?: JsonSchema;
  readonly isOptional?: boolean;
  /** A phantom property that only carries the type. It does not exist at run time. */
  readonly [valueType]?: T;
}

/** A field that may be absent. */
export interface OptionalSchema<T> extends Schema<T> {
  readonly isOptional: true;
}

/** The type of a schema's valid values. */
export type InferSchemaValue<S> = S extends Schema<infer T> ? T : never;

/**
 * Returns the value if it is valid. Otherwise throws INVALID_ARGUMENT, with `place` as the field's
 * name.
 */
export type Validator<T> = (value: unknown, place: string) => T;

type Fields = Readonly<Record<string, Schema<unknown>>>;
type OptionalNames<F> = {
  [K in keyof F]: F[K] extends OptionalSchema<unknown> ? K : never;
}[keyof F];
type FieldValues<F> = {
  readonly [K in Exclude<keyof F, OptionalNames<F>>]: InferSchemaValue<F[K]>;
} & { readonly [K in OptionalNames<F>]?: InferSchemaValue<F[K]> };

type Text = Pick<JsonSchema, "description" | "format" | "minLength" | "maxLength" | "default">;
type Numbers = Pick<JsonSchema, "description" | "minimum" | "maximum" | "default">;

export function stringSchema(keywords: Text = {}): Schema<string> {
  return { json: { type: "string", ...keywords } };
}

/**
 * Returns an int64 schema. Without the format, client generators assume 32 bits, too few for a time
 * in milliseconds.
 */
export function integerSchema(keywords: Numbers = {}): Schema<number> {
  return { json: { type: "integer", format: "int64", ...keywords } };
}

export function numberSchema(keywords: Numbers = {}): Schema<number> {
  return { json: { type: "number", ...keywords } };
}

export function booleanSchema(keywords: Pick<JsonSchema, "description"> = {}): Schema<boolean> {
  return { json: { type: "boolean", ...keywords } };
}

export function enumSchema<const T extends readonly string[]>(
  values: T,
  keywords: Pick<JsonSchema, "description" | "default"> = {},
): Schema<T[number]> {
  return { json: { type: "string", enum: values, ...keywords } };
}

export function arraySchema<T>(
  items: Schema<T>,
  keywords: Pick<JsonSchema, "description" | "minItems" | "maxItems"> = {},
): Schema<readonly T[]> {
  const arrayOf = (each: JsonSchema): JsonSchema => ({ type: "array", items: each, ...keywords });
  const { json, checked } = items;
  return { json: arrayOf(json), ...(checked === undefined ? {} : { checked: arrayOf(checked) }) };
}

/**
 * Documents a schema but leaves its validation to the route, so that one invalid item does not fail
 * the whole request.
 */
export function withoutValidation(schema: Schema<unknown>): Schema<unknown> {
  return { json: schema.json, checked: {} };
}

/** Returns a schema that accepts any JSON value. */
export function anyJsonSchema(keywords: Pick<JsonSchema, "description"> = {}): Schema<unknown> {
  return { json: { ...keywords } };
}

/** Returns the schema of an object that maps arbitrary strings to `values`. */
export function recordSchema<T>(
  values: Schema<T>,
  keywords: Pick<JsonSchema, "description" | "minProperties"> = {},
): Schema<Readonly<Record<string, T>>> {
  return { json: { type: "object", additionalProperties: values.json, ...keywords } };
}

export function objectSchema<F extends Fields>(
  fields: F,
  keywords: Pick<JsonSchema, "title" | "description"> = {},
): Schema<FieldValues<F>> {
  const entries = Object.entries(fields);
  const required = entries.filter(([, field]) => field.isOptional !== true).map(([name]) => name);
  const objectOf = (schemaOf: (field: Schema<unknown>) => JsonSchema): JsonSchema => ({
    type: "object",
    ...keywords,
    properties: Object.fromEntries(entries.map(([name, field]) => [name, schemaOf(field)])),
    ...(required.length === 0 ? {} : { required }),
    additionalProperties: false,
  });
  const json = objectOf((field) => field.json);
  if (entries.every(([, field]) => field.checked === undefined)) return { json };
  return { json, checked: objectOf(({ json: documented, checked = documented }) => checked) };
}

/** Returns the union of two schemas. Error messages use `description` as the expected value. */
export function unionSchema<A, B>(
  a: Schema<A>,
  b: Schema<B>,
  keywords: { readonly description: string },
): Schema<A | B> {
  return { json: { ...keywords, anyOf: [a.json, b.json] } };
}

export function optionalSchema<T>(schema: Schema<T>): OptionalSchema<T> {
  return { ...schema, isOptional: true };
}
