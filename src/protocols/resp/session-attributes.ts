/** The attributes of SESSION.ATTRIBUTE: the document formats of this connection. */

export interface SessionAttributes {
  /** Form of documents in replies, and in requests. */
  replyType: "bson" | "json";
  inputType: "bson" | "json";
  /** Default LIMIT of a query. */
  limit: number;
  objectIdFormat: "bytes" | "hex";
  /** On the port of a shard: who finds the shards of keys. Absent: the client. */
  routing?: "client" | "server";
}

/** What a new connection has, with documents in this form. */
export function defaultSessionAttributes(form: "bson" | "json" = "bson"): SessionAttributes {
  const objectIdFormat = form === "json" ? "hex" : "bytes";
  return { replyType: form, inputType: form, limit: 100, objectIdFormat };
}
