/** Writes a file of line protocol in blocks, after line-precheck.ts has examined all of it. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { createContinuousQueries } from "./continuous-queries.ts";
import { readLineProtocolBlocks } from "./line-blocks.ts";
import type { DdlLine, LineProtocolBlock } from "./line-blocks.ts";
import { LineProtocolPointParser } from "./line-points.ts";
import { LineProtocolPrecheck } from "./line-precheck.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { PointBatchWriter } from "./point-batch-writer.ts";
import type { PointBatch, PointWriteDestination } from "./point-batch-writer.ts";
import { runInfluxQuery, listDatabases, quoteInfluxIdentifier } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

/**
 * The checkpoint entries: the last stored line, and the time given to lines without a timestamp.
 */
const marks = { line: "line", now: "now" } as const;

export interface LineProtocolTarget extends Partial<PointWriteDestination> {
  readonly isDryRun: boolean;
}

export class LineProtocolImporter {
  readonly #link: TransferHttpClient;
  readonly #tally: TransferProgressTracker;
  readonly #target: LineProtocolTarget;
  readonly #nowMs: number;

  constructor(
    link: TransferHttpClient,
    target: LineProtocolTarget,
    tally: TransferProgressTracker,
  ) {
    this.#link = link;
    this.#tally = tally;
    this.#target = target;
    this.#nowMs = Number(tally.checkpoint.markOf(marks.now) ?? Date.now());
  }

  /** Imports the file. Each call of `parts` must read it from its beginning. */
  async write(parts: () => AsyncIterable<Buffer>): Promise<void> {
    const link = this.#link;
    const tally = this.#tally;
    const nowMs = this.#nowMs;
    const { isDryRun, ...target } = this.#target;
    const skipped = Number(tally.checkpoint.markOf(marks.line) ?? 0);
    const blocks = () => readLineProtocolBlocks(parts(), target, skipped);
    const survey = new LineProtocolPrecheck({ link, tally, blocks, nowMs, isDryRun });
    await survey.run(target.database);
    if (isDryRun) tally.wrote(survey.lines.accepted);
    else await this.#sendAll(blocks(), survey);
    tally.wrote(-Math.min(survey.lines.replaced, tally.written));
    // Create continuous queries last, so that they do not run while points are arriving.
    const queries = survey.definitions.filter(isQuery).map(({ statement, line }) => {
      return { text: statement, place: `Line ${line}` };
    });
    await createContinuousQueries({ link, isDryRun }, queries, tally);
  }

  async #sendAll(
    blocks: AsyncIterable<LineProtocolBlock | DdlLine>,
    survey: LineProtocolPrecheck,
  ): Promise<void> {
    const { checkpoint } = this.#tally;
    const sink = new PointBatchWriter(this.#link, this.#tally);
    const batchSender = new BackgroundBatchSender();
    const { database } = this.#target;
    if (database !== undefined && !(await listDatabases(this.#link)).includes(database)) {
      await runInfluxQuery(this.#link, `CREATE DATABASE ${quoteInfluxIdentifier(database)}`);
    }
    if (survey.untimed > 0) checkpoint.reach(marks.now, String(this.#nowMs));
    for await (const block of blocks) {
      if ("statement" in block) {
        await batchSender.end();
        if (!isQuery(block)) await this.#define(block, survey);
        continue;
      }
      const batches = survey.isPlain ? [wholeBatch(block)] : this.#batchesOf(block, survey);
      await batchSender.send(async () => {
        for (const batch of batches) await sink.write(batch);
        checkpoint.reach(marks.line, String(block.points.at(-1)?.line));
      });
    }
    await batchSender.end();
  }

  async #define({ statement, line }: DdlLine, { planned }: LineProtocolPrecheck): Promise<void> {
    try {
      for (const each of planned.get(line) ?? [statement]) await runInfluxQuery(this.#link, each);
    } catch (cause) {
      if (!isCronosError(cause, "INVALID_ARGUMENT")) throw cause;
      throw new CronosError(cause.code, `Line ${line}: ${cause.message}`, { cause });
    }
  }

  /**
   * Batches the valid lines and gives each a timestamp, because PointBatchWriter may resend a line.
   * Expired points get a separate batch, because the server's response counts only one kind of
   * rejection.
   */
  #batchesOf(block: LineProtocolBlock, survey: LineProtocolPrecheck): PointBatch[] {
    const { target } = block;
    const reader = new LineProtocolPointParser(block, this.#nowMs);
    const current: { readonly text: string; readonly place: string }[] = [];
    const expired: typeof current = [];
    for (const line of block.points) {
      const point = reader.read(line);
      const location = `Line ${line.line}`;
      if (typeof point === "string") this.#tally.refuse(location, point);
      else {
        const text = reader.withTimestamp(point);
        (survey.isExpired(target, point) ? expired : current).push({ text, place: location });
      }
    }
    return [current, expired].flatMap((lines) => {
      const body = lines.map(({ text }) => text).join("\n");
      return lines.length === 0 ? [] : [{ target, body, count: lines.length, lines: () => lines }];
    });
  }
}

function isQuery({ statement }: DdlLine): boolean {
  return /^CREATE\s+CONTINUOUS\s+QUERY\s/i.test(statement);
}

/**
 * Returns the block as one batch. Comments are sent too, unless a quote in a comment could swallow
 * the following lines.
 */
function wholeBatch({ target, bytes, points }: LineProtocolBlock): PointBatch {
  const lines = () => {
    return points.map(({ line, start, end }) => {
      return { text: bytes.toString("utf8", start, end), place: `Line ${line}` };
    });
  };
  const whole = bytes.subarray(points[0]?.start, points.at(-1)?.end);
  const isSafe = !whole.includes("#") || !(whole.includes('"') || whole.includes("\\"));
  const body = isSafe
    ? whole
    : lines()
        .map(({ text }) => text)
        .join("\n");
  return { target, body, count: points.length, lines };
}
