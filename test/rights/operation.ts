/**
 * A row of the table of rights: an operation of the product, what it needs, and how each protocol
 * does it. The rows are in the files *-operations.ts.
 *
 * In requests, words in braces stand for what is there at a place (places.ts): {key}, {topic},
 * {deliveryId} and so on, {new} for a name that is free. {word=name} brings a name of its own.
 */
import type { EventsService } from "../../src/engine/events/events-service.ts";
import { encodeData } from "../../src/protocols/grpc/messages/data-values.ts";
import type { NeedName } from "./needs.ts";

export type EventsMember = keyof EventsService;

/** A name, and what is sent with it. */
export type Named<Content> = string | readonly [name: string, ...content: readonly Content[]];

export interface Operation {
  /** What a user would call it. */
  readonly does: string;
  /** The rights that it needs: needs.ts. */
  readonly needs: NeedName;
  /** Commands: "GET {key}". */
  readonly resp?: readonly string[];
  /** Method, path and parameters of our own routes and of InfluxDB's, and the body. */
  readonly http?: readonly Named<object | string>[];
  /** Service and rpc, "EventService.Publish", and the request. */
  readonly grpc?: readonly Named<object>[];
  /** Operations of DataService, "keys.get", and their arguments. */
  readonly data?: readonly Named<DataArgument>[];
  /** Statements, which both HTTP and gRPC run. */
  readonly influxql?: readonly string[];
  /** Commands of MongoDB's protocol; with the name of another database if one is given. */
  readonly mongo?: readonly (object | readonly [database: string, command: object])[];
  /** Members of the library's API of events that do it: guarded-events.ts has their rules. */
  readonly events?: readonly EventsMember[];
}

export type DataArgument =
  | readonly DataArgument[]
  | undefined
  | string
  | number
  | bigint
  | Uint8Array
  | Readonly<Record<string, string | number | boolean>>;

/** The rpc that runs an operation on events that has no rpc of its own. */
export function inCall(
  operation: string,
  ...values: readonly DataArgument[]
): readonly [string, object] {
  const [, request] = inTransaction(operation, ...values);
  return ["DataService.Call", request];
}

/** The rpc that does an operation of DataService, or one on events, within a transaction. */
export function inTransaction(
  operation: string,
  ...values: readonly DataArgument[]
): readonly [string, object] {
  const request = { operation, namespace: "{namespace}", arguments: values.map(encodeData) };
  return ["DataService.Transact", request];
}
