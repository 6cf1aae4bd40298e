/**
 * Documents as the routes use them: for one request, in its namespace and with the rights of its
 * user. Whatever it has read or written is durable before it is told.
 */
import { CronosError } from "../../../base/errors.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { DocumentBindings } from "../../../engine/documents/bindings/document-bindings.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import type { Documents } from "../../../engine/documents/documents.ts";
import type { CallContext } from "../../../engine/sessions/call-context.ts";
import type { Session } from "../../../engine/sessions/session.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Caller } from "./caller.ts";
import { HeldCursors } from "./held-cursors.ts";

export interface HttpDocumentsParts {
  readonly engine: {
    readonly documents: Documents;
    readonly documentBindings?: DocumentBindings;
    openSession(): Session;
  };
  readonly clock: Clock;
  readonly random: Random;
}

/** The documents of a server. */
export class HttpDocuments {
  readonly cursors: HeldCursors;
  readonly #parts: HttpDocumentsParts;

  constructor(parts: HttpDocumentsParts) {
    this.#parts = parts;
    this.cursors = new HeldCursors(parts);
  }

  /** Throws NOT_FOUND if the namespace does not exist. */
  open(caller: Caller = { account: undefined, namespace: globalNamespace.name }): CallersDocuments {
    const { engine, clock } = this.#parts;
    const { documents } = engine;
    const session = engine.openSession();
    session.owner = "A request over HTTP";
    session.useNamespace(caller.namespace);
    const { context } = session;
    return new CallersDocuments({ documents, clock, context, caller, cursors: this.cursors });
  }

  /** Undefined: there are none. */
  get bindings(): DocumentBindings | undefined {
    return this.#parts.engine.documentBindings;
  }

  close(): void {
    this.cursors.close();
  }
}

export interface CallersDocumentsParts {
  readonly documents: Documents;
  readonly clock: Clock;
  readonly context: CallContext;
  readonly caller: Caller;
  readonly cursors: HeldCursors;
}

export class CallersDocuments {
  readonly documents: Documents;
  readonly context: CallContext;
  readonly clock: Clock;
  readonly caller: Caller;
  readonly cursors: HeldCursors;

  constructor({ documents, context, clock, caller, cursors }: CallersDocumentsParts) {
    this.documents = documents;
    this.context = context;
    this.clock = clock;
    this.caller = caller;
    this.cursors = cursors;
  }

  /** Throws PERMISSION_DENIED unless the user may do all of it. */
  requireAll(requests: readonly AccessRequest[]): void {
    const { account } = this.caller;
    if (account === undefined || account.access.isUnrestricted) return;
    for (const request of requests) requireAccess(account, request);
  }

  /** The result of an operation, when all that it has seen and written is durable. */
  async settled<T>(result: MaybePromise<T>): Promise<T> {
    try {
      return await result;
    } finally {
      await this.context.settled();
    }
  }

  /** The same for one that writes, which waits for room first. */
  async written<T>(write: () => MaybePromise<T>): Promise<T> {
    await this.context.room();
    // A write that fails may have seen what is not durable yet.
    return this.settled(new Promise<T>((resolve) => resolve(write())));
  }
}

/** Throws NOT_FOUND where a server has no documents. */
export function documentsOf(backend: {
  readonly documents?: HttpDocuments;
  readonly caller?: Caller;
}): CallersDocuments {
  if (backend.documents === undefined) {
    throw new CronosError("NOT_FOUND", "This server has no documents");
  }
  return backend.documents.open(backend.caller);
}

/** Throws NOT_FOUND where a server has no bindings to buckets. */
export function bindingsOf(backend: { readonly documents?: HttpDocuments }): DocumentBindings {
  const bindings = backend.documents?.bindings;
  if (bindings !== undefined) return bindings;
  throw new CronosError("NOT_FOUND", "This server has no bindings to buckets");
}
