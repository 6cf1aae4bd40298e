/**
 * Sends the results of a connection's streaming queries as pushes (commands/series.ts). Rows are
 * computed on demand, so a query pauses while the client is not reading.
 */
import { toCronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { QueryStreamItem } from "../../engine/series/standing/query-stream.ts";
import type { ColumnType } from "../../influxql/column-type.ts";
import type { SeriesChunk, CellValue } from "../../influxql/result.ts";
import { sleep } from "../../ports/sleep.ts";
import type { RespClient } from "./command.ts";
import { ReplyWriter } from "./reply-writer.ts";
import { isIntegerType } from "../../influxql/column-type.ts";

/** A client gets no more rows while it has more than this many unsent bytes. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** The interval at which a slow client's output buffer is polled. */
const RESUME_MS = 5;

const feeds = new WeakMap<RespClient, ClientSeriesStreamer>();

export class ClientSeriesStreamer {
  readonly #client: RespClient;
  readonly #open = new Map<string, AsyncIterableIterator<QueryStreamItem>>();
  readonly #writer = new ReplyWriter();
  #next = 1;

  private constructor(client: RespClient) {
    this.#client = client;
    client.hasFeeds = true;
    client.onReset(() => {
      feeds.delete(client);
      for (const name of this.#open.keys()) this.end(name);
    });
  }

  /** Returns the streaming queries of a client. */
  static of(client: RespClient): ClientSeriesStreamer {
    return getOrCreate(feeds, client, () => new ClientSeriesStreamer(client));
  }

  /** Starts pushing the warnings and then the rows. Returns the stream's name. */
  start(items: AsyncIterableIterator<QueryStreamItem>, warnings: readonly string[]): string {
    const name = `stream-${this.#next++}`;
    this.#open.set(name, items);
    // Start pushing only after the command has replied with the stream's name.
    this.#client.server.clock.soon(() => {
      for (const text of warnings) this.#pushTexts("series.warning", name, text);
      void this.#run(name, items);
    });
    return name;
  }

  /** Ends a stream; returns false for an unknown name. */
  end(name: string): boolean {
    const items = this.#open.get(name);
    this.#open.delete(name);
    void items?.return?.();
    return items !== undefined;
  }

  async #run(name: string, items: AsyncIterable<QueryStreamItem>): Promise<void> {
    let reason = "the database is closing";
    try {
      for await (const item of items) {
        if (!this.#open.has(name)) return;
        this.#push(name, item);
        await this.#waitForDrain(name);
      }
    } catch (thrown) {
      reason = toCronosError(thrown).message;
    }
    if (!this.#open.delete(name)) return;
    this.#pushTexts("series.ended", name, reason);
  }

  #pushTexts(...texts: readonly string[]): void {
    const writer = this.#begin(texts.length);
    for (const text of texts) writer.text(text);
    this.#send();
  }

  #push(name: string, item: QueryStreamItem): void {
    const writer = this.#begin(item.kind === "gap" ? 3 : 4);
    writer.text(item.kind === "gap" ? "series.gap" : "series");
    writer.text(name);
    writer.text(item.token);
    if (item.kind === "rows") writeChunk(writer, item.chunk);
    this.#send();
  }

  async #waitForDrain(name: string): Promise<void> {
    const { connection, server } = this.#client;
    while (this.#open.has(name) && connection.waitingBytes.output > WAITING_BYTES_MAX) {
      await sleep(server.clock, RESUME_MS);
    }
  }

  #begin(length: number): ReplyWriter {
    this.#writer.version = this.#client.version;
    this.#writer.push(length);
    return this.#writer;
  }

  #send(): void {
    const bytes = this.#writer.take();
    if (bytes !== undefined) this.#client.connection.push(bytes);
  }
}

function writeChunk(writer: ReplyWriter, { name, tags, columns, types, rows }: SeriesChunk): void {
  writer.map(4);
  writer.text("name");
  writer.text(name);
  writer.text("tags");
  writer.map(tags.length);
  for (const tag of tags) tag.forEach((text) => writer.text(text));
  writer.text("columns");
  writer.array(columns.length);
  for (const column of columns) writer.text(column);
  writer.text("values");
  writer.array(rows.length);
  for (const row of rows) {
    writer.array(row.length);
    for (const [at, value] of row.entries()) writeValue(writer, value, types[at] ?? "unknown");
  }
}

function writeValue(writer: ReplyWriter, value: CellValue, type: ColumnType): void {
  if (value === null) writer.null();
  else if (typeof value === "string") writer.text(value);
  else if (typeof value === "boolean") writer.boolean(value);
  else if (typeof value === "bigint" && value >= 2n ** 63n) writer.bigNumber(value);
  else if (typeof value === "bigint" || isIntegerType(type)) writer.integer(value);
  else writer.double(value);
}
