/**
 * Applies the limits of a user and namespace (engine/limits) to gRPC calls. Most calls are one
 * request, which is admitted before the handler runs. Handlers admit the rest themselves: each
 * message of a request stream, and time-series calls, whose sender may use an API key.
 */
import type { Metadata, ServiceDefinition } from "@grpc/grpc-js";
import { isBytes } from "../../../base/any-realm.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { LimitEnforcer, RequestSender } from "../../../engine/limits/limits.ts";
import { ConnectionLimitSlot } from "../../../engine/limits/connection-limit-slot.ts";
import { ProtobufFieldReader } from "../../../models/events/messages/field-reader.ts";
import { operationOfRpc } from "../messages/rpc-operations.ts";
import { eventsOfRunOperation } from "../../../engine/operations/run-operations.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";

/** Rpcs whose handlers call enforceRequestLimits(). */
const selfAdmittingRpcs = /^(?:PublishStream|Transact|(?:Write|Query|Stream)Series)$/;

/** The wire size of each decoded request. */
const sizes = new WeakMap<object, number>();
const byMetadata = new WeakMap<Metadata, CallLimiter>();

/** Wraps a service's decoders so that they record request sizes while limits are enabled. */
export function withRequestSizeTracking(
  service: ServiceDefinition,
  limits?: LimitEnforcer,
): ServiceDefinition {
  const entries = Object.entries(service).map(([name, method]) => {
    const decode = method.requestDeserialize;
    const requestDeserialize = (bytes: Buffer): object => {
      const request = decode(bytes) as object;
      if (limits?.isOn === true && request !== bytes) sizes.set(request, bytes.length);
      return request;
    };
    return [name, { ...method, requestDeserialize }] as const;
  });
  return Object.fromEntries(entries);
}

/** The properties of a call that determine which limits apply. */
export interface CallLimitContext {
  readonly method: string;
  readonly remoteAddress: string;
  /** Returns the caller's account, or undefined if the handler will reject the credentials. */
  account(): Account | undefined;
  /** Returns a request's namespace, or undefined for a time-series request. */
  namespaceOf(request: object): string | undefined;
}

/** Details of a request that only its handler knows. */
export interface RequestLimitInputs {
  readonly sender?: RequestSender;
  readonly events?: number;
  readonly bytes?: number | undefined;
  readonly batch?: object | undefined;
}

export class CallLimiter {
  readonly #limits: LimitEnforcer;
  readonly #call: CallLimitContext;
  #slot: ConnectionLimitSlot | undefined;
  #hasBegun = false;
  #hasEnded = false;

  /** Returns whether a call to this method needs limit checks. */
  static isNeeded(limits: LimitEnforcer, method: string): boolean {
    // Always check request streams, because limits may be enabled while one is open.
    if (method === "PublishStream" || method === "Transact") return true;
    return limits.isOn && operationOfRpc(method).isUnlimited !== true;
  }

  constructor(limits: LimitEnforcer, metadata: Metadata, call: CallLimitContext) {
    this.#limits = limits;
    this.#call = call;
    if (selfAdmittingRpcs.test(call.method)) byMetadata.set(metadata, this);
  }

  /**
   * Checks the call's first message against the limits, unless the handler does so itself. Throws
   * LIMIT_EXCEEDED.
   */
  received(request: object): void {
    // Count only the first message. A subscription's later messages are control messages.
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    if (operationOfRpc(this.#call.method, request).isUnlimited === true) return;
    if (!selfAdmittingRpcs.test(this.#call.method)) this.admit(request, {});
  }

  admit(request: object, facts: RequestLimitInputs): void {
    if (!this.#limits.isOn || this.#hasEnded) return;
    const call = this.#call;
    const { account, key } = facts.sender ?? { account: call.account() };
    if (account === undefined && key === undefined) return;
    const namespace = call.namespaceOf(request);
    const { events = countPublishedEvents(call.method, request), batch } = facts;
    const bytes = facts.bytes ?? (isBytes(request) ? request.length : (sizes.get(request) ?? 0));
    this.#limits.admit({
      account,
      key,
      namespaces: namespace === undefined ? [] : [namespace],
      amounts: { requests: call.method === "PublishEach" ? events : 1, bytes, events },
      slot: (this.#slot ??= new ConnectionLimitSlot(call.remoteAddress)),
      batch,
    });
  }

  end(): void {
    this.#hasEnded = true;
    this.#slot?.leave();
  }
}

/**
 * Checks one request against the limits of the call that `metadata` identifies. Throws
 * LIMIT_EXCEEDED.
 */
export function enforceRequestLimits(
  metadata: Metadata,
  request: object,
  facts: RequestLimitInputs = {},
): void {
  byMetadata.get(metadata)?.admit(request, facts);
}

export function countPublishedEvents(method: string, request: object): number {
  if (method === "Publish" || method === "RunSchedule") return 1;
  const operation = readUnvalidatedField(request, "operation");
  if (typeof operation === "string") return eventsOfRunOperation(operation.replace("events.", ""));
  if (!method.startsWith("Publish") || !isBytes(request)) return 0;
  const reader = new ProtobufFieldReader().over(request, 0, request.length);
  let events = 0;
  try {
    while (reader.next()) if (reader.field === 1) events++;
  } catch {
    // Ignore a malformed request here: the rpc's handler reports it later.
  }
  return events;
}
