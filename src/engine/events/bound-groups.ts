/**
 * Protects the consumer groups of bindings. CREATE BINDING turns a topic's events into points,
 * using the group "binding:<database id>:<name>". Another consumer in that group would take events
 * away from the binding.
 *
 *   join or create     refused for every name of this form, since the binding may be created later
 *   change or delete   refused while the binding exists; a leftover group can be removed
 *
 * Time-series bindings exist only in the namespace "global". Document bindings exist in all
 * namespaces, use the groups "binding:documents:<name>", and follow the same rules.
 */
import { CronosError } from "../../base/errors.ts";
import { topicRefNamespaceId } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";

const form = /^binding:(\d+):(.+)$/s;
const documentsForm = /^binding:documents:(.+)$/s;

/** Returns true if the time-series database has a binding with this name. */
export type SeriesBindingExists = (databaseId: number, name: string) => boolean;

/** Checks whether a binding exists. */
export interface BindingExistenceChecks {
  readonly isOfSeries: SeriesBindingExists;
  /** Returns true if a document binding with this name consumes a topic in the namespace. */
  readonly isOfDocuments: (namespaceId: number, name: string) => boolean;
}

export const noBindings: BindingExistenceChecks = {
  isOfSeries: () => false,
  isOfDocuments: () => false,
};

export function seriesBindingGroupName(databaseId: number, name: string): string {
  return `binding:${databaseId}:${name}`;
}

export function documentBindingGroupName(name: string): string {
  return `binding:documents:${name}`;
}

export function isDocumentBindingGroup(group: string): boolean {
  return documentsForm.test(group);
}

/** Throws PERMISSION_DENIED if the group name is reserved for bindings. */
export function checkGroupJoinable(group: string | undefined, topic: TopicRef): void {
  const [, bound] = documentsForm.exec(group ?? "") ?? [];
  if (bound !== undefined) throw denied(group, `${bound} of documents`, joinAdvice);
  const [, , name] = form.exec(group ?? "") ?? [];
  if (name === undefined || typeof topic === "object") return;
  throw denied(group, `${name} of time series`, joinAdvice);
}

const joinAdvice = "choose another name, or no group to see its events";

/** Throws PERMISSION_DENIED if the group belongs to an existing binding. */
export function checkGroupChangeable(
  group: string,
  topic: TopicRef,
  bindings: BindingExistenceChecks,
): void {
  const [, bound] = documentsForm.exec(group) ?? [];
  if (bound !== undefined && bindings.isOfDocuments(topicRefNamespaceId(topic), bound)) {
    throw denied(group, `${bound} of documents`, "deleting the binding ends it");
  }
  const [, databaseId, name] = form.exec(group) ?? [];
  if (name === undefined || typeof topic === "object") return;
  if (!bindings.isOfSeries(Number(databaseId), name)) return;
  throw denied(group, `${name} of time series`, "DROP BINDING ends it");
}

function denied(group: string | undefined, binding: string, advice: string): CronosError {
  const text = `Group ${group} belongs to the binding ${binding}: ${advice}`;
  return new CronosError("PERMISSION_DENIED", text);
}
