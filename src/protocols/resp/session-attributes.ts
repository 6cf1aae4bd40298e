/** Defines the per-connection settings that SESSION.ATTRIBUTE reads and changes. */

export interface SessionAttributes {
  /** The format of documents in replies. */
  replyType: "bson" | "json";
  inputType: "bson" | "json";
  /** The default LIMIT of a query. */
  limit: number;
  objectIdFormat: "bytes" | "hex";
  /** Whether the client (the default) or the server routes keys, on the port of a single shard. */
  routing?: "client" | "server";
}

/** Returns the attributes of a new connection that uses the given document format. */
export function defaultSessionAttributes(form: "bson" | "json" = "bson"): SessionAttributes {
  const objectIdFormat = form === "json" ? "hex" : "bytes";
  return { replyType: form, inputType: form, limit: 100, objectIdFormat };
}
