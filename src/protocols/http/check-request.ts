/**
 * Checks a request against its route's schemas. An error is an INVALID_ARGUMENT that names the
 * field, the value and what was expected: "Invalid body.id 7: expected string".
 *
 * A schema is compiled at the first request that needs it: compiling all of them at startup would
 * take half of the startup time and an eighth of the memory.
 */
import type { FastifyRequest } from "fastify";
import { CronosError } from "../../base/errors.ts";
import { invalidFieldError, describeValidNames } from "../../base/invalid-argument.ts";
import { countWithNoun } from "../../engine/operations/audit-texts.ts";
import { coerceQuery } from "./coerce-query.ts";
import { isNamespacedRoute, namespaceParameter } from "./route.ts";
import type { Route, RouteRequest } from "./route.ts";
import type { Validator, JsonSchema, Schema } from "./schema.ts";

/** A validation error from ajv. The `verbose` option adds `data` and `parentSchema`. */
interface AjvError {
  readonly keyword: string;
  readonly instancePath: string;
  readonly params: Readonly<Record<string, unknown>>;
  readonly message?: string | undefined;
  readonly data?: unknown;
  readonly parentSchema?: unknown;
}

/**
 * Validates a request and returns the arguments for the route's handler. Throws INVALID_ARGUMENT.
 */
export function validateRequest(
  request: FastifyRequest,
  { path, params, query, body, isBodyOptional, bodyForm = "value" }: Route,
): Pick<RouteRequest<unknown, unknown, unknown>, "params" | "query" | "body" | "checkOf"> {
  checkEncoding(request.url);
  const typedQuery = coerceQuery({ ...(request.query as object) }, query.json);
  const nothing = bodyForm === "value" ? {} : Buffer.alloc(0);
  const content = isBodyOptional === true ? (request.body ?? nothing) : request.body;
  checkOf(request, params)(request.params, "path");
  const others = isNamespacedRoute({ path }) ? [namespaceParameter] : [];
  checkOf(request, query, others)(typedQuery, "query");
  if (body !== undefined) {
    if (content === undefined) {
      const text = `Request has no body: expected ${shapeOf(body.json)}`;
      throw new CronosError("INVALID_ARGUMENT", text, { details: { field: "body" } });
    }
    checkOf(request, body)(content, "body");
  }
  return {
    params: request.params,
    query: typedQuery,
    body: content,
    checkOf: (schema) => checkOf(request, schema),
  };
}

/**
 * Rejects a query string that is not percent-encoded UTF-8. The router would pass such a parameter
 * on undecoded, as "%E4" instead of "ä".
 */
function checkEncoding(url: string): void {
  const at = url.indexOf("?");
  if (at < 0 || !url.includes("%", at)) return;
  const text = url.slice(at + 1);
  try {
    decodeURIComponent(text);
  } catch {
    throw invalidFieldError("query", text, "percent-encoded UTF-8");
  }
}

/**
 * Compiles a schema into a validator. `others` lists further field names for error messages to
 * suggest.
 */
function checkOf<T>(
  request: FastifyRequest,
  { json, checked = json }: Schema<T>,
  others: readonly string[] = [],
): Validator<T> {
  const validate = request.compileValidationSchema(checked);
  return (value, place) => {
    if (validate(value)) return value as T;
    // The last error is the outermost one: ajv lists the errors of anyOf alternatives before it.
    const fault: AjvError | undefined = validate.errors?.at(-1);
    if (fault === undefined) throw invalidFieldError(place, value, "another value");
    throw toInvalidArgument(fault, place, others);
  };
}

function toInvalidArgument(fault: AjvError, outer: string, others: readonly string[]): CronosError {
  const path = fault.instancePath.split("/").slice(1).map(unescapePointer);
  const place = [outer, ...path];
  const { missingProperty, additionalProperty } = fault.params;
  if (typeof missingProperty === "string") {
    const field = [...place, missingProperty].join(".");
    return invalidFieldError(field, undefined, "a value, it is required");
  }
  if (typeof additionalProperty === "string") {
    const field = [...place, additionalProperty].join(".");
    const known = [...Object.keys(schemaOf(fault).properties ?? {}), ...others];
    return invalidFieldError(field, undefined, describeValidNames(additionalProperty, known));
  }
  return invalidFieldError(place.join("."), fault.data, expectation(fault));
}

const limits: Readonly<Record<string, (limit: number) => string>> = {
  minimum: (limit) => `${limit} or more`,
  maximum: (limit) => `${limit} or less`,
  minLength: (limit) => `at least ${countWithNoun(limit, "character")}`,
  maxLength: (limit) => `at most ${countWithNoun(limit, "character")}`,
  minItems: (limit) => `at least ${countWithNoun(limit, "item")}`,
  maxItems: (limit) => `at most ${countWithNoun(limit, "item")}`,
  minProperties: (limit) => `at least ${countWithNoun(limit, "field")}`,
};

function expectation(fault: AjvError): string {
  const schema = schemaOf(fault);
  const { limit } = fault.params;
  const told = limits[fault.keyword];
  if (told !== undefined && typeof limit === "number") return told(limit);
  if (schema.anyOf !== undefined) return schema.description ?? "another value";
  if (schema.enum !== undefined) return `one of ${schema.enum.join(", ")}`;
  if (fault.keyword === "type" && schema.properties !== undefined) return shapeOf(schema);
  if (schema.type === "boolean") return "true or false";
  const { message = "must be another value" } = fault;
  return message.replace(/^must (?:be |have |match )?/, "");
}

function shapeOf({ properties = {} }: JsonSchema): string {
  const names = Object.keys(properties);
  return names.length === 0 ? "a JSON object" : `a JSON object with ${names.join(", ")}`;
}

/**
 * Returns the subschema that the value violated. The cast is safe because all schemas come from
 * schema.ts.
 */
function schemaOf({ parentSchema }: AjvError): JsonSchema {
  return (parentSchema ?? {}) as JsonSchema;
}

function unescapePointer(part: string): string {
  return part.replaceAll("~1", "/").replaceAll("~0", "~");
}
