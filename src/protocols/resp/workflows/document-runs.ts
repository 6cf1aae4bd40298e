/**
 * Keeps the workflow commands away from the runs that the 0.2.0 library stores as documents. The
 * events model cannot see those, and would start them again.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { readExpectedNamespace } from "../../../engine/keys/expected-namespace.ts";
import type { RunDocument } from "../../../jobs/workflows/documents/run-document.ts";
import { bucketDefinitionKey } from "../../../models/documents/rows.ts";
import { formatRunLabel } from "../../../models/events/runs/run-errors.ts";
import type { RunAddress, RunCommand } from "../../../models/events/run-data/run-requests.ts";
import type { MultiCommandQueue, RespClient } from "../command.ts";
import { namespaceSelectedByCommand } from "../database-arguments.ts";

/** The namespace that the first `count` commands of each MULTI select. */
const selections = new WeakMap<MultiCommandQueue, { count: number; name: string }>();

/** Returns false if the workflow is known to have no bucket. Only the meta shard knows them all. */
export function mayHaveDocuments(client: RespClient, topic: string): boolean {
  if ((client.router?.shards?.links.own ?? META_SHARD) !== META_SHARD) return true;
  const id = namespaceIdOf(client, namespaceOfNextCommand(client));
  return (
    id !== undefined &&
    client.session.readApart((view) => view.get(bucketDefinitionKey(id, topic)) !== undefined)
  );
}

/** Returns "mirror" if the run was imported into rows, and "history" if it is only a document. */
export async function findDocumentKind(
  client: RespClient,
  { topic, id }: RunAddress,
): Promise<"mirror" | "history" | undefined> {
  if (!mayHaveDocuments(client, topic)) return undefined;
  try {
    const bucket = client.server.engine
      .namespace(namespaceOfNextCommand(client))
      .bucket<RunDocument>(topic);
    const document = await bucket.findOne({ _id: id }, { projection: { claims: 1 } });
    return document && (document.claims === null ? "mirror" : "history");
  } catch (error) {
    if (isCronosError(error, "NOT_FOUND")) return undefined;
    throw error;
  }
}

/**
 * Returns the run that the command would create, if a document has its id. Throws if the command
 * changes or copies a run that is a document.
 */
export async function findDuplicateDocument(
  client: RespClient,
  { operation, request }: RunCommand,
): Promise<RunAddress | undefined> {
  if ("deliveryId" in request || operation === "deployWorkflow") return undefined;
  const kind = await findDocumentKind(client, request);
  if (operation === "startRun") return kind && request;
  // A retry would also have to reopen the mirror.
  if (kind === "history" || (kind === "mirror" && operation === "retryRun"))
    throw documentRunError(request);
  if (operation !== "forkRun") return undefined;
  const fork = { topic: request.topic, id: request.newId };
  return (await findDocumentKind(client, fork)) && fork;
}

export function documentRunError(run: RunAddress): CronosError {
  const text = `${formatRunLabel(run)} was started by release 0.2.0: use the library or HTTP for it`;
  return new CronosError("INVALID_ARGUMENT", text);
}

function namespaceOfNextCommand(client: RespClient): string {
  const { queue, session } = client;
  if (queue === undefined) return session.namespaceName;
  const selection = selections.get(queue) ?? { count: 0, name: session.namespaceName };
  for (const command of queue.commands.slice(selection.count)) {
    const name = namespaceSelectedByCommand(command, selection.name);
    if (name !== undefined && namespaceIdOf(client, name) !== undefined) selection.name = name;
  }
  selections.set(queue, { ...selection, count: queue.commands.length });
  return selection.name;
}

function namespaceIdOf({ session }: RespClient, name: string): number | undefined {
  const id = session.readApart((view) =>
    tryOrUndefined(() => readExpectedNamespace(view, name).id),
  );
  return typeof id === "number" ? id : undefined;
}
