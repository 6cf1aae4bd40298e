/** Defines the interface that the CSV and NDJSON row sources share. */
import type { BsonDocument } from "../../bson/types.ts";
import type { CellConversionListener } from "./conversions.ts";
import type { ColumnType, CsvColumn } from "./csv-columns.ts";

export interface SourceRow {
  /** The 1-based line number in the file. */
  readonly line: number;
  readonly document: BsonDocument;
}

/** A row that cannot be read. */
export interface RefusedRow {
  readonly line: number;
  readonly reason: string;
}

export interface RowSource {
  /** The columns by name. The map is empty for JSON, whose values carry their own types. */
  readonly columns: ReadonlyMap<string, CsvColumn>;
  /** The column types that the file itself states. */
  readonly stated?: ReadonlyMap<string, ColumnType> | undefined;
  /** Lines for the summary about columns that may have been meant as another type. */
  readonly hints: readonly string[];
  /** The name of the delimiter, if neither a flag nor the file states it. */
  readonly guessedDelimiter?: string | undefined;
  /** Reads all rows from the beginning, in batches. */
  read(count: CellConversionListener): AsyncIterable<readonly (SourceRow | RefusedRow)[]>;
}

const SAMPLE_CHARACTERS = 256 * 1024;

/**
 * Returns the beginning of the input. If that is the whole input, it always ends with a newline.
 */
export async function readTextSample(text: AsyncIterable<string>): Promise<string> {
  let sample = "";
  for await (const part of text) {
    sample += part;
    if (sample.length >= SAMPLE_CHARACTERS) return sample;
  }
  return sample.endsWith("\n") ? sample : `${sample}\n`;
}
