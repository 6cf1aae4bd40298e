/** A test client that sends BUCKET commands and exchanges documents as JSON. */
import { test } from "node:test";
import { respDatabase } from "./resp-database.ts";
import type { RespConnection } from "./resp-connection.ts";
import { readReplies } from "./resp-reader.ts";
import type { Reply } from "./resp-reader.ts";

/** A reply as plain values. Errors become strings that start with "-", and JSON is parsed. */
export type PlainReply = unknown;

export class BucketClient {
  readonly connection: RespConnection;

  constructor(connection: RespConnection) {
    this.connection = connection;
  }

  static async open(connection: RespConnection, version: 2 | 3 = 3): Promise<BucketClient> {
    const client = new BucketClient(connection);
    await client.ask("HELLO", version);
    await client.ask("SESSION.ATTRIBUTE", "SET", "reply_type", "json");
    await client.ask("SESSION.ATTRIBUTE", "SET", "object_id_format", "hex");
    return client;
  }

  /** Sends a command; objects become JSON. */
  async ask(...words: readonly unknown[]): Promise<PlainReply> {
    const texts = words.map((word) => {
      if (Buffer.isBuffer(word)) return word.toString("latin1");
      const text = typeof word === "object" ? JSON.stringify(word) : String(word);
      return Buffer.from(text, "utf8").toString("latin1");
    });
    this.connection.ask(texts, ["ECHO", "said"]);
    const [reply] = readReplies(await this.connection.match(/\$4\r\nsaid\r\n$/));
    return toPlainReply(reply as Reply);
  }

  /** Returns the documents that match a query, without their _id. */
  async find(bucket: string, query: object, ...options: readonly unknown[]): Promise<PlainReply> {
    const reply = await this.ask("BUCKET.QUERY", bucket, query, ...options);
    const { entries } = reply as { readonly entries?: readonly Record<string, unknown>[] };
    return entries?.map(({ _id, ...rest }) => rest) ?? reply;
  }
}

function toPlainReply(reply: Reply): PlainReply {
  if (reply.type === "null") return null;
  if ("text" in reply) {
    const { type } = reply;
    const text = Buffer.from(reply.text, "latin1").toString("utf8");
    if (type === "error") return `-${text}`;
    if (type === "number") return /^[tf]$/.test(text) ? text === "t" : Number(text);
    return /^[[{]/.test(text) ? (JSON.parse(text) as unknown) : text;
  }
  const items = reply.items.map(toPlainReply);
  if (reply.type !== "map") return items;
  const names = items.filter((_, at) => at % 2 === 0).map(String);
  return Object.fromEntries(names.map((name, at) => [name, items[2 * at + 1]]));
}

/** Defines a test that receives a client of a new database and a function to connect more. */
export function bucketScenario(
  name: string,
  run: (client: BucketClient, connect: () => Promise<BucketClient>) => Promise<void>,
): void {
  void test(name, async () => {
    const database = await respDatabase();
    const connect = async (): Promise<BucketClient> => {
      return BucketClient.open(await database.connect());
    };
    try {
      await run(await connect(), connect);
    } finally {
      await database.close();
    }
  });
}
