/**
 * The services of the local process that document routing depends on, and helpers for making
 * document calls by name.
 */
import type { RoutableDocumentOperations } from "../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { DocumentService } from "../../engine/documents/document-service.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { CoordinatorDependencies } from "../transactions/coordinator.ts";

export interface DocumentShardDependencies extends CoordinatorDependencies {
  readonly documents: DocumentService;
  /** The local document services, which do not route to other shards. */
  readonly parts: DocumentService["shardParts"]["parts"];
  readonly calls: RoutableDocumentOperations;
}

export type DocumentCallName = keyof RoutableDocumentOperations;
export type DocumentRequestOf<Name extends DocumentCallName> = Parameters<
  RoutableDocumentOperations[Name]
>[1];
export type DocumentResultOf<Name extends DocumentCallName> = Awaited<
  ReturnType<RoutableDocumentOperations[Name]>
>;

export function invokeDocumentCall<Name extends DocumentCallName>(
  calls: RoutableDocumentOperations,
  context: SessionCallContext,
  { name, request }: { readonly name: Name; readonly request: DocumentRequestOf<Name> },
): MaybePromise<DocumentResultOf<Name>> {
  return calls[name](context, request as never) as MaybePromise<DocumentResultOf<Name>>;
}

export function isWriteCall(name: DocumentCallName): boolean {
  if (name === "fillIndexes") return true;
  return name === "insert" || name === "update" || name === "delete" || name === "findAndModify";
}

export function openNamespaceContext(
  host: Pick<DocumentShardDependencies, "openSession">,
  namespace: string,
): SessionCallContext {
  return host.openSession().context.inNamespace(namespace);
}
