/**
 * The services of the local process that document routing depends on, and helpers for making
 * document calls by name.
 */
import type { DocumentCalls } from "../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { Documents } from "../../engine/documents/documents.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import type { CoordinatorHost } from "../transactions/coordinator.ts";

export interface DocumentsHost extends CoordinatorHost {
  readonly documents: Documents;
  /** The local document services, which do not route to other shards. */
  readonly parts: Documents["shardParts"]["parts"];
  readonly calls: DocumentCalls;
}

export type CallName = keyof DocumentCalls;
export type RequestOf<Name extends CallName> = Parameters<DocumentCalls[Name]>[1];
export type ResultOf<Name extends CallName> = Awaited<ReturnType<DocumentCalls[Name]>>;

export function callOn<Name extends CallName>(
  calls: DocumentCalls,
  context: CallContext,
  { name, request }: { readonly name: Name; readonly request: RequestOf<Name> },
): MaybePromise<ResultOf<Name>> {
  return calls[name](context, request as never) as MaybePromise<ResultOf<Name>>;
}

export function isWriteCall(name: CallName): boolean {
  if (name === "fillIndexes") return true;
  return name === "insert" || name === "update" || name === "delete" || name === "findAndModify";
}

export function contextIn(
  host: Pick<DocumentsHost, "openSession">,
  namespace: string,
): CallContext {
  return host.openSession().context.inNamespace(namespace);
}
