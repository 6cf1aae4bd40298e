/**
 * Registers each gRPC call in progress as a client of the server, so that it can be listed, paused
 * and ended, and reports its outcome to metrics and the log. A call ends exactly once: with a
 * status from the server, or with CANCELLED if the client disconnects, which is how subscriptions
 * usually end.
 */
import { ServerInterceptingCall, status } from "@grpc/grpc-js";
import type { Metadata, ServerInterceptor } from "@grpc/grpc-js";
import { isBytes } from "../../../base/any-realm.ts";
import {
  accountForHeader,
  userNameInHeader,
  preverifyHeaderPassword,
} from "../../../engine/auth/request-auth.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { UserPermissions } from "../../../engine/auth/access.ts";
import { eventOperations } from "../../../engine/operations/event-operations.ts";
import { consumerAccessRequests } from "../../../engine/operations/guarded-events.ts";
import { homeNamespace } from "../../../engine/auth/namespace-access.ts";
import { hasLostPermission, keepsAllPermissions } from "../../../engine/auth/lost-permissions.ts";
import type { UserChange, UserStore } from "../../../engine/auth/user-store.ts";
import type { LimitEnforcer } from "../../../engine/limits/limits.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { InteractiveTransaction } from "../../../shard/interactive.ts";
import { abortIfPermissionsLost } from "../../clients.ts";
import type { Client, ClientRegistry, ClientSubscriptionInfo } from "../../clients.ts";
import { CallLimiter } from "./call-limits.ts";
import { toGrpcStatus } from "../messages/grpc-status.ts";
import { namespaceFromMetadata } from "./namespace-handlers.ts";
import { isWriteRequest } from "./request-writes.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import { ClientWork } from "../../client-work.ts";

export interface FinishedCallMetrics {
  /** The name of the rpc, such as "Publish". */
  readonly method: string;
  /** The name of the status code, such as "OK". */
  readonly code: string;
  /** The status text that the client received. */
  readonly details: string;
  /** The duration of the call, which for a stream is its whole lifetime. */
  readonly durationMs: number;
}

export interface CallTrackingOptions {
  readonly clock: Clock;
  readonly clients: ClientRegistry;
  /** The users and their permissions. If omitted, every client has all permissions. */
  readonly users?: UserStore | undefined;
  /** The rate limits and quotas. If omitted, nothing is limited. */
  readonly limits?: LimitEnforcer | undefined;
  /** Called when a call has ended. */
  readonly onCall?: ((observation: FinishedCallMetrics) => void) | undefined;
}

type Listener = Parameters<ServerInterceptingCall["start"]>[0];
type SentStatus = Parameters<ServerInterceptingCall["sendStatus"]>[0];
type InnerCall = Parameters<ServerInterceptor>[1];

/** The session that holds a call's open transaction. */
interface TransactionHolder {
  readonly transaction: InteractiveTransaction | undefined;
  setOwner(owner: string): void;
}

/**
 * The Transact calls, keyed by their metadata object, because a handler has no other reference to
 * its TrackedCall.
 */
const byMetadata = new WeakMap<Metadata, TrackedCall>();

/** Links a call to its session, so that the client list shows the session's transaction. */
export function linkCallToSession(metadata: Metadata, holder: TransactionHolder): void {
  const call = byMetadata.get(metadata);
  if (call === undefined) return;
  call.holder = holder;
  holder.setOwner(`client ${call.id} of gRPC at ${call.remoteAddress}`);
}

/** Returns a promise if the next request of a Transact call must wait for its turn at the thread. */
export function turnOfCall(metadata: Metadata): Promise<void> | undefined {
  return byMetadata.get(metadata)?.turn();
}

/** Returns an interceptor that registers each call as a client. */
export function callTrackingInterceptor(options: CallTrackingOptions): ServerInterceptor {
  return ({ path }, call) => new TrackedCall(path, call, options);
}

class TrackedCall extends ServerInterceptingCall implements Client {
  readonly id: number;
  readonly protocol = "grpc";
  readonly isSubscribed = false;
  holder: TransactionHolder | undefined;
  readonly #method: string;
  /** Whether this is a health or reflection call. Such calls are never paused. */
  readonly #isAboutServer: boolean;
  /**
   * Whether this is a DataService call, whose namespace is in the request rather than the metadata.
   */
  readonly #isAboutData: boolean;
  readonly #options: CallTrackingOptions;
  readonly #startedAt: number;
  readonly #work = new ClientWork(this);
  #calledWith: Metadata | undefined;
  #handler: Listener | undefined;
  #limits: CallLimiter | undefined;
  /** The first decoded request, which holds the call's parameters. */
  #request: object | undefined;
  /** The latest decoded request. In Transact, each request is a different operation. */
  #last: object | undefined;
  /** Whether a request is waiting for its response. */
  #awaitsResponse = false;
  /** The number of requests of a stream that have not been answered. */
  #unanswered = 0;
  /** Whether the call ends with PERMISSION_DENIED when its requests have been answered. */
  #isRevoked = false;
  #isOver = false;

  constructor(path: string, call: InnerCall, options: CallTrackingOptions) {
    super(call);
    this.#method = path.slice(path.lastIndexOf("/") + 1);
    this.#isAboutServer = path.startsWith("/grpc.");
    this.#isAboutData = path.includes(".DataService/");
    this.#options = options;
    this.#startedAt = options.clock.monotonic();
    this.id = options.clients.nextId();
    options.clients.add(this);
    schedulerOf(options.clock).stalls.openRequest(this.#work);
  }

  override start(handler: Listener): void {
    this.#handler = handler;
    super.start({
      onReceiveMetadata: (metadata) => {
        this.#calledWith = metadata;
        if (this.#method === "Transact") byMetadata.set(metadata, this);
        this.#limits = this.#limitsFor(metadata);
        this.#afterPassword(() => handler.onReceiveMetadata(metadata));
      },
      onReceiveMessage: (message: unknown) => this.#received(handler, message),
      onReceiveHalfClose: () => this.#afterPause(() => handler.onReceiveHalfClose()),
      onCancel: () => {
        this.#finish(status.CANCELLED, "Cancelled by the client");
        this.#cancel();
      },
    });
  }

  override sendMessage(message: unknown, callback: () => void): void {
    this.#awaitsResponse = false;
    if (!this.#isOver) super.sendMessage(message, callback);
    if (--this.#unanswered !== 0) return;
    // The arguments of a transaction's request can have megabytes.
    if (this.#method === "Transact") this.#last = { operation: this.operation };
    if (this.#isRevoked) this.#deny();
  }

  override sendStatus(sent: SentStatus): void {
    if (this.#isOver) return;
    this.#finish(sent.code ?? status.OK, sent.details ?? "");
    super.sendStatus(sent);
  }

  turn(): Promise<void> | undefined {
    return schedulerOf(this.#options.clock).admit(this.#work);
  }

  get remoteAddress(): string {
    return this.getPeer();
  }

  get localAddress(): string {
    const { localAddress, localPort } = this.getConnectionInfo();
    return `${localAddress}:${localPort}`;
  }

  get ageMs(): number {
    return this.#options.clock.monotonic() - this.#startedAt;
  }

  get userName(): string {
    return userNameInHeader(this.#authorization);
  }

  get transaction(): InteractiveTransaction | undefined {
    return this.holder?.transaction;
  }

  get consumes(): readonly ClientSubscriptionInfo[] {
    const topic = this.#requestField("topic");
    if (this.#method !== "Subscribe" || topic === undefined) return [];
    return [{ topic, group: this.#requestField("consumer_group") }];
  }

  get facts(): Readonly<Record<string, string>> {
    return { cmd: this.#method, namespace: this.#namespace };
  }

  get operation(): string | undefined {
    const named: unknown = this.#last && Reflect.get(this.#last, "operation");
    return typeof named === "string" && named !== "" ? named.slice(0, 64) : undefined;
  }

  get isWaiting(): boolean {
    if (/^(?:Transact|Ack|PublishStream)$/.test(this.#method)) return !this.#awaitsResponse;
    return /^(?:Subscribe|Watch|StreamSeries|Exchange)/.test(this.#method);
  }

  isBlocked(isHeld: boolean): boolean {
    return isHeld && this.#awaitsResponse && isWriteRequest(this.#method, this.#last);
  }

  end(): void {
    this.#endWith(status.UNAVAILABLE, "Connection was ended by an operator");
  }

  userChanged(change: UserChange): void {
    const { users } = this.#options;
    if (users === undefined) return;
    if (change.isDeleted || accountForHeader(users, this.#authorization) !== change.account) {
      // UNAUTHENTICATED stops a worker for good. After UNAVAILABLE it logs in again.
      if (change.mayBeRehashed === true)
        this.#endWith(status.UNAVAILABLE, "The password must be verified again: call again");
      else this.#endWith(status.UNAUTHENTICATED, "These credentials are no longer valid");
    } else if (hasLostPermission(change, this.#needs)) {
      // The status says that unanswered acknowledgements have failed, so those that began must end first.
      this.#isRevoked = true;
      if (this.#method !== "Ack" || this.#unanswered <= 0) this.#deny();
    } else if (this.#mustRestart(change)) {
      this.#endWith(status.UNAVAILABLE, "Permissions of the user have changed: call again");
    } else {
      abortIfPermissionsLost(this.transaction, change);
    }
  }

  /** The permissions that the call needs until it ends. */
  get #needs(): readonly AccessRequest[] {
    const topic = this.#requestField("topic") ?? "";
    switch (this.#method) {
      case "Subscribe":
        return consumerAccessRequests(topic, this.#namespace);
      case "Replay":
        return eventOperations.replay.needs([{ topic }], { namespace: this.#namespace });
      case "Ack":
        return eventOperations.settleEncoded.needs([], { namespace: this.#namespace });
      default:
        return [];
    }
  }

  /**
   * Returns whether the call must restart after a permission change, because it was authorized only
   * at its start. This applies to watches, and to the publish streams of unrestricted users, which
   * skip the per-message check.
   */
  #mustRestart(change: UserChange): boolean {
    if (/^Watch(?:Map|Documents)$/.test(this.#method)) return !keepsAllPermissions(change);
    return this.#method === "PublishStream" && new UserPermissions(change.before).isUnrestricted;
  }

  get #authorization(): string | undefined {
    const [header] = this.#calledWith?.get("authorization") ?? [];
    return header === undefined ? undefined : String(header);
  }

  get #namespace(): string {
    if (this.#calledWith === undefined) return "";
    return namespaceFromMetadata(this.#calledWith, this.#options.users?.find(this.userName));
  }

  /** Returns a field of the first request, if it is a non-empty string. */
  #requestField(field: string): string | undefined {
    const value: unknown = this.#request && Reflect.get(this.#request, field);
    return typeof value === "string" && value !== "" ? value : undefined;
  }

  #deny(): void {
    this.#endWith(status.PERMISSION_DENIED, "User no longer has permission for this call");
  }

  #received(handler: Listener, message: unknown): void {
    if (this.#isRevoked) return;
    this.#unanswered++;
    // Remember only decoded requests. Undecoded ones contain events rather than parameters, and
    // would waste memory.
    const isDecoded = typeof message === "object" && message !== null && !isBytes(message);
    if (isDecoded) {
      this.#request = this.#request ?? message;
      this.#last = message;
    }
    this.#awaitsResponse = true;
    try {
      this.#limits?.received(message as object);
    } catch (error) {
      this.sendStatus(toGrpcStatus(error));
      this.#cancel();
      return;
    }
    this.#afterPause(() => handler.onReceiveMessage(message));
  }

  #limitsFor(metadata: Metadata): CallLimiter | undefined {
    const { limits, users } = this.#options;
    const method = this.#method;
    if (limits === undefined || users === undefined || this.#isAboutServer) return undefined;
    if (!CallLimiter.isNeeded(limits, method)) return undefined;
    const account = () => accountForHeader(users, this.#authorization);
    const namespaceOf = (request: object): string | undefined => {
      if (!this.#isAboutData) return this.#namespace;
      const named: unknown = Reflect.get(request, "namespace");
      if (typeof named !== "string") return undefined;
      return named === "" ? homeNamespace(users.find(this.userName)?.access) : named;
    };
    const { remoteAddress } = this;
    return new CallLimiter(limits, metadata, { method, remoteAddress, account, namespaceOf });
  }

  /** Continues once the password of the call has been checked. */
  #afterPassword(pass: () => void): void {
    const { users } = this.#options;
    const needsAuthentication = users !== undefined && !this.#isAboutServer;
    const known =
      needsAuthentication &&
      preverifyHeaderPassword(users, this.#authorization, this.remoteAddress);
    if (!known) return pass();
    const resume = (): void => {
      if (!this.#isOver) pass();
    };
    known.then(resume, (error: unknown) => this.sendStatus(toGrpcStatus(error)));
  }

  /** Calls `pass` immediately, or after CLIENT PAUSE ends if the pause applies to this request. */
  #afterPause(pass: () => void): void {
    const { pause } = this.#options.clients;
    schedulerOf(this.#options.clock).enter(this.#work);
    if (this.#isAboutServer || !pause.isOn) return pass();
    const over = pause.holds(isWriteRequest(this.#method, this.#last));
    if (over === undefined) pass();
    else void over.then(pass);
  }

  #endWith(code: status, details: string): void {
    if (this.#isOver) return;
    this.sendStatus({ code, details });
    // Cancel the handler now, because the status may never reach a client that has stopped reading.
    this.#cancel();
  }

  /** Notifies the handler, at most once, that the call is cancelled. */
  #cancel(): void {
    const handler = this.#handler;
    this.#handler = undefined;
    handler?.onCancel();
  }

  #finish(code: status, details: string): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#limits?.end();
    this.#options.clients.remove(this);
    schedulerOf(this.#options.clock).stalls.closeRequest(this.#work);
    const { onCall } = this.#options;
    onCall?.({ method: this.#method, code: status[code], details, durationMs: this.ageMs });
  }
}
