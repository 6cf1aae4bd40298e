/**
 * Defines a row of the permission table: an operation, the permissions that it requires, and its
 * requests in each protocol. The rows are in the *-operations.ts files.
 *
 * Placeholders such as {key}, {topic} and {deliveryId} are replaced with the names of a scope
 * (scopes.ts). {new} is an unused name, and {word=name} always stands for `name`.
 */
import type { EventsService } from "../../src/engine/events/events-service.ts";
import { encodeDataValue } from "../../src/protocols/grpc/messages/data-values.ts";
import type { RequirementName } from "./requirements.ts";

export type EventsMember = keyof EventsService;

/** The name of a request, optionally followed by its body or arguments. */
export type NamedRequest<Content> =
  | string
  | readonly [name: string, ...content: readonly Content[]];

export interface PermissionRow {
  /** A short description of the operation. */
  readonly does: string;
  /** The required permissions, as defined in requirements.ts. */
  readonly needs: RequirementName;
  /** Whether the requests depend on each other, so that users must not send them at the same time. */
  readonly isSequence?: boolean;
  /** RESP commands, such as "GET {key}". */
  readonly resp?: readonly string[];
  /** HTTP requests, each with its method, path and query, and an optional body. */
  readonly http?: readonly NamedRequest<object | string>[];
  /** gRPC calls such as "EventService.Publish", each with an optional request message. */
  readonly grpc?: readonly NamedRequest<object>[];
  /** DataService operations such as "keys.get", with their arguments. */
  readonly data?: readonly NamedRequest<DataArgument>[];
  /** InfluxQL statements, which are sent over both HTTP and gRPC. */
  readonly influxql?: readonly string[];
  /** MongoDB commands, each optionally paired with the database to run it in. */
  readonly mongo?: readonly (object | readonly [database: string, command: object])[];
  /** The matching methods of the events API. Their rules are in guarded-events.ts. */
  readonly events?: readonly EventsMember[];
}

export type DataArgument =
  | readonly DataArgument[]
  | undefined
  | string
  | number
  | bigint
  | Uint8Array
  | Readonly<Record<string, string | number | boolean | readonly string[]>>;

/** Builds a DataService.Call request, for an event operation without a dedicated rpc. */
export function callRequest(
  operation: string,
  ...values: readonly DataArgument[]
): readonly [string, object] {
  const [, request] = transactRequest(operation, ...values);
  return ["DataService.Call", request];
}

/** Builds a DataService.Transact request that runs the operation inside a transaction. */
export function transactRequest(
  operation: string,
  ...values: readonly DataArgument[]
): readonly [string, object] {
  const request = { operation, namespace: "{namespace}", arguments: values.map(encodeDataValue) };
  return ["DataService.Transact", request];
}
