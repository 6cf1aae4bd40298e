/**
 * Writes rows as points of one measurement, after series-plan.ts has examined all of them. Points
 * with the same time and tags are the same point, so an import can be run again.
 */
import { toCronosError } from "../../base/errors.ts";
import { toEpochSeconds } from "../../models/series/catalog/series-time.ts";
import { ItemCountCheckpoint } from "./checkpoint.ts";
import type { CellConversionListener } from "./conversions.ts";
import { escapeMeasurementName } from "./line-protocol.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { mappingForLine, rowToPoint } from "./point-format.ts";
import type { PointColumnType, RowToPointMapping } from "./point-format.ts";
import { PointBatchWriter } from "./point-batch-writer.ts";
import { ROW_IMPORT_CHECKPOINT_KEY } from "./series-plan.ts";
import type { SeriesImportContext } from "./series-plan.ts";
import {
  runInfluxQuery,
  listDatabases,
  fetchFieldTypes,
  quoteInfluxIdentifier,
  fetchTagKeys,
} from "./series-schema.ts";
import type { MeasurementRef } from "./series-schema.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import type { SourceRow } from "./source-rows.ts";
import type { MeasurementWriteValidator } from "./write-rules.ts";

const LINES_MAX = 20_000;
const CHARACTERS_MAX = 4 * 1024 * 1024;

/** The tags and fields that a measurement has. */
export async function fetchStoredColumnTypes(
  link: TransferHttpClient,
  measurementRef: MeasurementRef,
): Promise<Map<string, PointColumnType>> {
  const tags = (await fetchTagKeys(link, measurementRef)).map((name) => [name, "tag"] as const);
  return new Map<string, PointColumnType>([
    ...tags,
    ...(await fetchFieldTypes(link, measurementRef)),
  ]);
}

interface SeriesPlan {
  readonly layout: RowToPointMapping;
  readonly rules: MeasurementWriteValidator;
}

export class SeriesRowImporter {
  readonly #job: SeriesImportContext & SeriesPlan;
  readonly #count: CellConversionListener;
  readonly #batchSender = new BackgroundBatchSender();
  readonly #checkpoint: ItemCountCheckpoint;
  #batch: { readonly text: string; readonly line: number }[] = [];
  #characters = 0;

  constructor(job: SeriesImportContext & SeriesPlan, count: CellConversionListener) {
    this.#job = job;
    this.#count = count;
    this.#checkpoint = new ItemCountCheckpoint(job.tally.checkpoint, ROW_IMPORT_CHECKPOINT_KEY);
  }

  async begin(): Promise<void> {
    const { link, target } = this.#job;
    if (target.isDryRun || (await listDatabases(link)).includes(target.database)) return;
    await runInfluxQuery(link, `CREATE DATABASE ${quoteInfluxIdentifier(target.database)}`);
  }

  async add({ document, line }: SourceRow): Promise<void> {
    const { target, tally, layout, rules } = this.#job;
    if (document.size > 0 && this.#checkpoint.skips()) return;
    try {
      const point = rowToPoint(document, mappingForLine(layout, line), this.#count);
      const { time, fields } = point;
      const reason = target.isDryRun ? rules.refusal(toEpochSeconds(time), fields) : undefined;
      if (reason !== undefined) return tally.refuse(`Line ${line}`, reason);
      const text = escapeMeasurementName(target.measurement) + point.text;
      this.#batch.push({ text, line });
      this.#characters += text.length;
    } catch (error) {
      tally.refuse(`Line ${line}`, toCronosError(error).message);
    }
    if (this.#batch.length >= LINES_MAX || this.#characters >= CHARACTERS_MAX) await this.#flush();
  }

  async end(): Promise<void> {
    await this.#flush();
    await this.#batchSender.end();
  }

  async #flush(): Promise<void> {
    const { link, target, tally } = this.#job;
    const lines = this.#batch;
    this.#batch = [];
    this.#characters = 0;
    if (lines.length === 0) return;
    if (target.isDryRun) return tally.wrote(lines.length);
    const { database } = target;
    const body = lines.map(({ text }) => text).join("\n");
    const placed = () => lines.map(({ text, line }) => ({ text, place: `Line ${line}` }));
    const batch = { target: { database }, body, count: lines.length, lines: placed };
    const stored = this.#checkpoint.whenStored();
    await this.#batchSender.send(() => new PointBatchWriter(link, tally).write(batch).then(stored));
  }
}
