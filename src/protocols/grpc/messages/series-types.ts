/**
 * The messages of time series; see messages.ts. Written by tools/generate-proto.ts.
 */
import type { DataValueMessage } from "./messages.ts";

export interface WriteSeriesRequest {
  readonly database: string;
  readonly policy: string;
  readonly precision: string;
  readonly lines: Uint8Array;
}

export interface WriteSeriesResponse {
  readonly message: string;
  readonly stored: number;
  readonly dropped: number;
  readonly unreadable: number;
}

export interface QueryPromqlRequest {
  readonly database: string;
  readonly policy: string;
  readonly text: string;
  readonly range: PromqlRangeMessage | null;
}

export interface PromqlRangeMessage {
  readonly start: number;
  readonly end: number;
  readonly step_ms: number;
}

export interface QueryPromqlPartMessage {
  readonly series: readonly PromqlSamplesMessage[];
  readonly warnings: readonly string[];
}

export interface PromqlSamplesMessage {
  readonly labels: readonly string[];
  readonly times: readonly number[];
  readonly values: readonly number[];
  readonly is_continuation: boolean;
}

export interface QuerySeriesRequest {
  readonly database: string;
  readonly policy: string;
  readonly text: string;
  readonly parameters: Readonly<Record<string, DataValueMessage>>;
}

export interface QuerySeriesPartMessage {
  readonly statement: number;
  readonly rows?: SeriesRowsMessage;
  readonly end?: StatementEndMessage;
}

export interface SeriesRowsMessage {
  readonly name: string;
  readonly tags: readonly string[];
  readonly columns: readonly string[];
  readonly types: readonly string[];
  readonly rows: readonly SeriesRowMessage[];
  readonly is_partial: boolean;
}

export interface SeriesRowMessage {
  readonly values: readonly DataValueMessage[];
}

export interface StatementEndMessage {
  readonly error: string;
  readonly error_code: string;
}

export interface StreamSeriesRequest {
  readonly query: QuerySeriesRequest | null;
  readonly token: string;
}

export interface StreamSeriesPartMessage {
  readonly token: string;
  readonly rows?: SeriesRowsMessage;
  readonly gap?: boolean;
}
