/**
 * Creates a trace span for each command, following OpenTelemetry's conventions for databases. The
 * span ends when the reply may be sent, which is when the data it reports is durable.
 */
import type { Span } from "@opentelemetry/api";
import { readField } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import { codeNameOf } from "../../mql/mql-error.ts";
import { startRequestSpan } from "../../ports/trace-context.ts";
import { endSpan } from "../../ports/tracing.ts";
import type { MongoClient } from "./client.ts";
import type { CommandLookup } from "./command.ts";
import { dispatchMongoCommand } from "./dispatch.ts";
import type { PendingReply } from "./dispatch.ts";
import { commandNameOf } from "./wire/message.ts";
import type { RequestMessage } from "./wire/message.ts";

/**
 * Matches the commands whose first value is a collection name. In other commands it may be a user
 * name, which must not be traced.
 */
const onCollection = new RegExp(
  "^(?:find|insert|update|delete|findAndModify|aggregate|count|distinct|create|drop|collMod|" +
    "(?:create|drop|list)Indexes)$",
);
/**
 * The length to which database and collection names are truncated, because they have not been
 * validated yet.
 */
const NAME_CHARACTERS_MAX = 255;

/** Calls dispatchMongoCommand() inside a trace span. */
export function dispatchCommandInSpan(
  client: MongoClient,
  message: RequestMessage,
  commands: CommandLookup,
): MaybePromise<PendingReply> {
  const { body, database } = message;
  const sentName = commandNameOf(body);
  const operation = commands.find(sentName)?.name;
  const collection = onCollection.test(operation ?? "") ? nameIn(body, sentName) : undefined;
  const attributes = {
    "db.system.name": "cronosdb",
    "db.operation.name": operation,
    "db.namespace": nameIn(body, "$db") ?? database?.slice(0, NAME_CHARACTERS_MAX),
    "db.collection.name": collection,
    "network.protocol.name": "mongodb",
    "client.address": client.remoteAddress.replace(/:\d+$/, ""),
  };
  const name = `${operation ?? "cronosdb"} ${collection ?? ""}`.trimEnd();
  const { span, within } = startRequestSpan(name, { attributes });
  const reply = within(() => dispatchMongoCommand(client, message, commands));
  if (!span.isRecording()) return reply;
  return andThen(reply, (made) => {
    const { document, settled, instead } = made;
    if (made.isCut === true) endSpan(span);
    else if (settled === undefined) end(span, document);
    else
      settled.then(
        () => end(span, document),
        (error: unknown) => end(span, instead(error)),
      );
    return made;
  });
}

function nameIn(body: Buffer, field: string): string | undefined {
  const value = readField(body, field);
  return typeof value === "string" ? value.slice(0, NAME_CHARACTERS_MAX) : undefined;
}

/** Ends the span, and marks it as failed if the command or any of its statements failed. */
function end(span: Span, answer: Buffer): void {
  const errors = readField(answer, "writeErrors");
  const [first] = isArray(errors) ? errors : [];
  const code = isDocument(first) ? first.get("code") : readField(answer, "code");
  if (code === undefined) return endSpan(span);
  span.setAttribute("db.response.status_code", String(Number(code)));
  endSpan(span, codeNameOf(Number(code)));
}
