/** The commands that change workflow runs. docs/reference/workflow-protocol.md has their syntax. */
import { must } from "../../../base/assert.ts";
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { createMethodInvoker } from "../../../engine/operations/operation.ts";
import type {
  ClaimRunReply,
  ClaimRunRequest,
  RunCommand,
  RunReply,
} from "../../../models/events/run-data/run-requests.ts";
import { isLargeSave } from "../../../models/events/runs/drafted-steps.ts";
import type { CommandSpec, RespClient } from "../command.ts";
import { isInTransaction } from "../commands/consumers.ts";
import { estimateEventBytes, remoteEvents, writeEvents } from "../commands/events.ts";
import { announcedSignals } from "../delayed-event-commands.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import {
  documentRunError,
  findDocumentKind,
  findDuplicateDocument,
  mayHaveDocuments,
} from "./document-runs.ts";
import { parseRunCommand } from "./parse-run-command.ts";
import { runControlCommands } from "./workflow-command-names.ts";

/** Offers the event of a document run again, to a worker that uses the library. */
const leaveToOthers = { ok: false, error: "", delayMs: 1000, isPostponed: true } as const;

type Call = Parameters<typeof parseRunCommand>[1];

export const workflowWriteCommands: readonly CommandSpec[] = [
  define("WORKFLOW.START", -4, "Starts a run, unless one with this id exists"),
  define("WORKFLOW.SIGNAL", -5, "Sends a signal to a run"),
  define("WORKFLOW.CANCEL", -3, "Cancels a run and its children"),
  define("WORKFLOW.RETRY", -3, "Continues a failed run"),
  define("WORKFLOW.FORK", -4, "Starts a run with the input and the first steps of another"),
  define(
    "WORKFLOW.CLAIM",
    -2,
    "Takes the run of a delivery; returns its revision, input and steps",
  ),
  define("WORKFLOW.STEP", 6, "Stores the result or error of a step"),
  define("WORKFLOW.WAIT", 4, "Suspends a run until a time, a signal or the end of a child"),
  define("WORKFLOW.END", 5, "Completes or fails a run"),
  define("WORKFLOW.SAVE", 4, "Stores any progress of a run: retries, children, undo or a restart"),
  define("WORKFLOW.WRITE", -3, "Appends a chunk to the output of a run or job"),
];

function define(name: string, arity: number, summary: string): CommandSpec {
  return {
    name,
    arity,
    summary,
    // A script could ignore a refused step with pcall(), and cannot wait for prepare().
    flags: ["write", "noscript"],
    group: "event",
    changes: runControlCommands.has(name) ? "workflow" : "delivery",
    since: "0.3.0",
    prepare: (client, args) => refuseDocumentInTransaction(client, { name, args }),
    handler: (client, args, reply) => {
      const handle = () => run(client, { name, args }, reply);
      return name === "WORKFLOW.SAVE" ? withInvalidPrefix(handle) : handle();
    },
  };
}

/** Lets a worker tell changes that can never be stored from a lost run or a failed disk. */
function withInvalidPrefix(handle: () => void | Promise<void>): void | Promise<void> {
  const rethrow = (error: unknown): never => {
    if (!isCronosError(error, "INVALID_ARGUMENT") && !isCronosError(error, "TOO_LARGE"))
      throw error;
    const details = { ...error.details, word: "INVALID" };
    throw new CronosError(error.code, error.message, { cause: error, details });
  };
  try {
    return handle()?.catch(rethrow);
  } catch (error) {
    return rethrow(error);
  }
}

/** Looks for a document in advance, because a commit cannot wait for the bucket's shard. */
function refuseDocumentInTransaction(client: RespClient, call: Call): Promise<void> | undefined {
  const isInside = client.queue !== undefined || isInTransaction(client);
  if (!isInside || !runControlCommands.has(call.name)) return undefined;
  const command = parseRunCommand(client, call, true);
  if (!mayHaveDocuments(client, command.request.topic)) return undefined;
  return findDuplicateDocument(client, command).then((duplicate) => {
    if (duplicate !== undefined) throw documentRunError(duplicate);
  });
}

function run(client: RespClient, call: Call, reply: ReplyWriter): void | Promise<void> {
  const { session, server } = client;
  const isInside = isInTransaction(client);
  const announced = isInside ? undefined : announcedSignals.get(call.args);
  const command = announced ?? parseRunCommand(client, call, isInside);
  if (!isInside && mustWait(client, command)) {
    return runRouted(client, command).then((result) => writeRunReply(reply, result));
  }
  const { id } = session.namespace;
  const result = writeEvents(
    client,
    { topic: [id, command.request.topic], heldBytes: estimateEventBytes(call.args) },
    (tx) => server.engine.eventsIn(tx, id).changeRun(command),
  );
  return result === undefined ? reply.queued() : writeRunReply(reply, result);
}

/** Commands that need not wait share a log record with the rest of their pipeline. */
function mustWait(client: RespClient, { operation, request }: RunCommand): boolean {
  if (operation === "claimRun" || remoteEvents(client, request.topic) !== undefined) return true;
  // A save may have to wait for a transaction that has reserved its run.
  const isReserving = client.server.engine.shardParts?.shard.reservations.isEmpty === false;
  if (operation === "saveRun" && (isReserving || isLargeSave(request))) return true;
  return !("deliveryId" in request) && mayHaveDocuments(client, request.topic);
}

async function runRouted(client: RespClient, command: RunCommand): Promise<RunReply> {
  const { operation, request } = command;
  if (operation === "claimRun") return claim(client, request);
  const events = client.server.engine.eventsOf(client.session.namespace.name);
  if ((await findDuplicateDocument(client, command)) !== undefined) return false;
  return (await createMethodInvoker(operation)(events, [request])) as RunReply;
}

async function claim(client: RespClient, given: ClaimRunRequest): Promise<ClaimRunReply> {
  const { id, name } = client.session.namespace;
  const request = { ...given, namespaceName: id === globalNamespace.id ? undefined : name };
  const events = client.server.engine.eventsOf(name);
  const claimed = await events.claimRun(request);
  if (claimed.status !== "unknown") return claimed;
  const kind = await findDocumentKind(client, { topic: request.topic, id: must(claimed.id) });
  if (kind === undefined) return events.claimRun({ ...request, hasNoDocument: true });
  await events.settleEncoded(request.deliveryId, leaveToOthers);
  return { status: "settled" };
}

export function writeRunReply(reply: ReplyWriter, result: RunReply): void {
  if (typeof result === "boolean") reply.integer(Number(result));
  else reply.text(JSON.stringify(result));
}
