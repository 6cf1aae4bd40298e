/** The commands that may drop a large reply and run again later. See ../reply-queue.ts. */
import { findElement, readValue } from "../../bson/read.ts";
import type { MongoServer } from "./mongo-server.ts";

/** getMore is missing, because it advances its cursor. */
export const repeatableCommands: ReadonlySet<string> = new Set(["find", "aggregate", "distinct"]);

/** Closes the cursor that a dropped reply has opened, if any. The client never learns its id. */
export function closeCursorOfReply({ cursors }: MongoServer, reply: Buffer): void {
  const cursor = findElement(reply, 0, Buffer.from("cursor"));
  const field = cursor && findElement(reply, cursor.at, Buffer.from("id"));
  const id = field && readValue(field);
  if (typeof id === "bigint") cursors.end(id);
}
