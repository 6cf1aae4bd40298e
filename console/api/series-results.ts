/** The response types of the /query endpoint. */

export type SeriesValue = string | number | boolean | null;

export interface Series {
  readonly name?: string;
  readonly tags?: Readonly<Record<string, string>>;
  readonly columns: readonly string[];
  readonly values?: readonly (readonly SeriesValue[])[];
}

/** The result of one statement, or one chunk of that result. */
export interface StatementResult {
  readonly statement_id?: number;
  readonly series?: readonly Series[];
  readonly messages?: readonly { readonly text: string }[];
  readonly error?: string;
}
