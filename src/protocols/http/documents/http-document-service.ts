/**
 * Gives a route access to documents, scoped to the namespace and permissions of one request.
 * Everything that the request read or wrote is durable before the response is sent.
 */
import { CronosError } from "../../../base/errors.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { TopicToBucketBindingManager } from "../../../engine/documents/bindings/binding-manager.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { DocumentService } from "../../../engine/documents/document-service.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Caller } from "./caller.ts";
import { PageCursorRegistry } from "./page-cursor-registry.ts";

export interface HttpDocumentServiceDependencies {
  readonly engine: {
    readonly documents: DocumentService;
    readonly documentBindings?: TopicToBucketBindingManager;
    openSession(): Session;
  };
  readonly clock: Clock;
  readonly random: Random;
}

/** The document service and the page cursors that all requests of a server share. */
export class HttpDocumentService {
  readonly cursors: PageCursorRegistry;
  readonly #deps: HttpDocumentServiceDependencies;

  constructor(deps: HttpDocumentServiceDependencies) {
    this.#deps = deps;
    this.cursors = new PageCursorRegistry(deps);
  }

  /** Throws NOT_FOUND if the namespace does not exist. */
  open(
    caller: Caller = { account: undefined, namespace: globalNamespace.name },
  ): CallerDocumentAccess {
    const { engine, clock } = this.#deps;
    const { documents } = engine;
    const session = engine.openSession();
    session.owner = "A request over HTTP";
    session.useNamespace(caller.namespace);
    const { context } = session;
    return new CallerDocumentAccess({ documents, clock, context, caller, cursors: this.cursors });
  }

  /** The bindings from topics to buckets, or undefined if the engine does not support them. */
  get bindings(): TopicToBucketBindingManager | undefined {
    return this.#deps.engine.documentBindings;
  }

  close(): void {
    this.cursors.close();
  }
}

export interface CallerDocumentAccessDependencies {
  readonly documents: DocumentService;
  readonly clock: Clock;
  readonly context: SessionCallContext;
  readonly caller: Caller;
  readonly cursors: PageCursorRegistry;
}

export class CallerDocumentAccess {
  readonly documents: DocumentService;
  readonly context: SessionCallContext;
  readonly clock: Clock;
  readonly caller: Caller;
  readonly cursors: PageCursorRegistry;

  constructor({ documents, context, clock, caller, cursors }: CallerDocumentAccessDependencies) {
    this.documents = documents;
    this.context = context;
    this.clock = clock;
    this.caller = caller;
    this.cursors = cursors;
  }

  /** Throws PERMISSION_DENIED unless the user is allowed every access in `requests`. */
  requireAll(requests: readonly AccessRequest[]): void {
    const { account } = this.caller;
    if (account === undefined || account.access.isUnrestricted) return;
    for (const request of requests) requireAccess(account, request);
  }

  /** Returns an operation's result once everything that it read or wrote is durable. */
  async settled<T>(result: MaybePromise<T>): Promise<T> {
    try {
      return await result;
    } finally {
      await this.context.settled();
    }
  }

  /** Waits for backpressure to clear, runs `write`, and returns its result once it is durable. */
  async writeDurably<T>(write: () => MaybePromise<T>, requestBytes = 0): Promise<T> {
    await this.context.roomForRequest(requestBytes);
    // Wait even if the write throws, because the error may reveal data that is not durable yet.
    return this.settled(new Promise<T>((resolve) => resolve(write())));
  }
}

/**
 * Opens the documents for the request's caller. Throws NOT_FOUND if the server has no document
 * service.
 */
export function openCallerDocumentAccess(backend: {
  readonly documents?: HttpDocumentService;
  readonly caller?: Caller;
}): CallerDocumentAccess {
  if (backend.documents === undefined) {
    throw new CronosError("NOT_FOUND", "This server has no documents");
  }
  return backend.documents.open(backend.caller);
}

/** Throws NOT_FOUND if the server does not support bindings to buckets. */
export function requireDocumentBindings(backend: {
  readonly documents?: HttpDocumentService;
}): TopicToBucketBindingManager {
  const bindings = backend.documents?.bindings;
  if (bindings !== undefined) return bindings;
  throw new CronosError("NOT_FOUND", "This server has no bindings to buckets");
}
